import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { type MachineSpec, nodes, sameMachine, withoutMachines } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import { all, phase, type Stage } from '../../../plan/phases.js'
import { queryApi } from '../../../steps/ask-api.js'
import { signalUnit } from '../../../steps/pending.js'
import type { StepWork } from '../../../steps/step.js'
import type { Session } from '../../access/session.js'
import type { Contribution } from '../../change/contribution.js'
import { readApplied } from '../../state/applied.js'
import type { BuildOptions } from '../plan/round.js'

export const registrationStage: Stage = {
  id: 'registration',
  title: 'Registration of nodes',
  phases: [
    phase('nodes/register', 'all kubelets have registered their nodes', 'cluster', [
      all('cluster/nodes'),
      all('cluster/nodes-first'),
      all('worker/start'),
      all('restore/follow'),
    ]),
  ],
  delays: { 'claims/hold': [all('nodes/register')] },
}

const seconds = 90

/**
 * A kubelet creates the CSINode when it registers, and Kubernetes deletes it some time after the
 * node that owns it.
 */
const unregistered = async (
  client: KubernetesClient,
  names: readonly string[],
): Promise<string[]> => {
  const [present, registered] = await Promise.all([
    client.list('/api/v1/nodes'),
    client.list('/apis/storage.k8s.io/v1/csinodes'),
  ])
  const owners = registered.items.flatMap(
    ({ metadata }) => (metadata.ownerReferences ?? []) as { uid: string }[],
  )
  const whole = present.items.filter(({ metadata }) =>
    owners.some(({ uid }) => uid === metadata.uid),
  )

  return names.filter((name) => !whole.some(({ metadata }) => metadata.name === name))
}

const registerAgain = (names: readonly string[]): StepWork => ({
  observe: (ctx) =>
    queryApi(ctx, async (client) => {
      const open = await unregistered(client, names)
      return open.length > 0
        ? { state: 'todo', reason: `no CSINode, so the kubelet restarts: ${open.join(', ')}` }
        : { state: 'done' }
    }),
  run: async (ctx) => {
    for (const machine of await queryApiServer(ctx, (client) => unregistered(client, names))) {
      await signalUnit(ctx, machine, 'kubelet.service', 'restart')

      const isRegistered = async (): Promise<true | undefined> =>
        (await queryApiServer(ctx, (client) => unregistered(client, [machine]))).length === 0 ||
        undefined

      await until(
        { everyMs: 500, withinMs: seconds * 1000, signal: ctx.signal },
        isRegistered,
        () => {
          const data = {
            node: machine,
            version: ctx.cluster.kubernetesVersion,
            reason: 'it has no CSINode',
            seconds,
          }

          throw problemError('node-not-back', data, { machine })
        },
      )
    }
  },
})

/**
 * A kubelet registers only when it starts. After `kubectl delete node`, it reports to the node that
 * quorate declares, but without what CSI volumes need.
 */
export const deletedNodes = async (
  { cluster, state, excused }: Session,
  { absent = [], restore }: BuildOptions,
): Promise<Contribution> => {
  const applied = await readApplied(state)
  if (!applied) return {}

  // A machine that joins registers by itself. A restore creates the node of a machine with another
  // address again.
  const isKnown = (machine: MachineSpec): boolean =>
    nodes(applied.cluster).some((known) =>
      restore ? known.name === machine.name : sameMachine(known, machine),
    )

  const names = nodes(withoutMachines(cluster, [...absent, ...(excused?.workers ?? [])]))
    .filter(isKnown)
    .map(({ name }) => name)
  return { stages: [registrationStage], work: { 'nodes/register': registerAgain(names) } }
}
