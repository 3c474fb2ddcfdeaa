// Repairs nodes after `kubectl delete node`. A kubelet registers only when it starts. Until it is
// restarted, it reports to the Node that quorate recreates, but has no CSINode, which CSI volumes
// need.

import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { isSameMachine, type MachineSpec, nodes, withoutMachines } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import { all, phase, type Stage } from '../../../plan/phases.js'
import { observeThroughApi } from '../../../steps/api-access.js'
import { signalUnit } from '../../../steps/pending-units.js'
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

const registrationTimeoutSeconds = 90

/**
 * Finds the nodes that own no CSINode. A kubelet creates its CSINode when it registers. Owner UIDs
 * are compared, because a CSINode outlives its deleted Node for some time.
 */
const findUnregisteredNodes = async (
  client: KubernetesClient,
  names: readonly string[],
): Promise<string[]> => {
  const [nodeList, csiNodeList] = await Promise.all([
    client.list('/api/v1/nodes'),
    client.list('/apis/storage.k8s.io/v1/csinodes'),
  ])

  const ownerReferences = csiNodeList.items.flatMap(
    ({ metadata }) => metadata.ownerReferences ?? [],
  )
  const registeredNodes = nodeList.items.filter(({ metadata }) =>
    ownerReferences.some(({ uid }) => uid === metadata.uid),
  )

  return names.filter((name) => !registeredNodes.some(({ metadata }) => metadata.name === name))
}

const waitForRegistration = async (ctx: Session['ctx'], machine: string): Promise<void> => {
  const isRegistered = async (): Promise<true | undefined> => {
    const pendingNodes = await queryApiServer(ctx, (client) =>
      findUnregisteredNodes(client, [machine]),
    )
    return pendingNodes.length === 0 ? true : undefined
  }

  const retryOptions = {
    waitsFor: `the kubelet of ${machine} to register again`,
    everyMs: 500,
    withinMs: registrationTimeoutSeconds * 1000,
    signal: ctx.signal,
  }
  await until(retryOptions, isRegistered, () => {
    const data = {
      node: machine,
      version: ctx.cluster.kubernetesVersion,
      reason: 'it has no CSINode',
      seconds: registrationTimeoutSeconds,
    }
    throw problemError('node-not-back', data, { machine })
  })
}

const createRegistrationStep = (names: readonly string[]): StepWork => ({
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const pendingNodes = await findUnregisteredNodes(client, names)
      if (pendingNodes.length === 0) return { state: 'done' }

      return {
        state: 'todo',
        reason: `no CSINode, so the kubelet restarts: ${pendingNodes.join(', ')}`,
      }
    }),

  run: async (ctx) => {
    const pendingNodes = await queryApiServer(ctx, (client) => findUnregisteredNodes(client, names))
    for (const machine of pendingNodes) {
      await signalUnit(ctx, machine, 'kubelet.service', 'restart')
      await waitForRegistration(ctx, machine)
    }
  },
})

/** Adds a phase that restarts the kubelets whose Node was deleted. */
export const reregisterDeletedNodes = async (
  { cluster, state, toleratedFailures }: Session,
  { absent: unreachableMachines = [], restore }: BuildOptions,
): Promise<Contribution> => {
  const applied = await readApplied(state)
  if (!applied) return {}

  // A joining machine registers by itself. A restore recreates the Node of a machine whose address
  // has changed, so there only the name counts.
  const isExistingNode = (machine: MachineSpec): boolean =>
    nodes(applied.cluster).some((appliedNode) =>
      restore ? appliedNode.name === machine.name : isSameMachine(appliedNode, machine),
    )

  const skippedMachines = [...unreachableMachines, ...(toleratedFailures?.workers ?? [])]
  const names = nodes(withoutMachines(cluster, skippedMachines))
    .filter(isExistingNode)
    .map(({ name }) => name)

  return { stages: [registrationStage], work: { 'nodes/register': createRegistrationStep(names) } }
}
