import { setTimeout } from 'node:timers/promises'
import { discardError } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { pick } from '../../../machine/ssh-fleet.js'
import { kubernetesServiceObjects } from '../../../render/kubernetes-service.js'
import { queryApi } from '../../../steps/ask-api.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const slicePath = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'
/**
 * API servers change only the slice with the name of the Service, and kube-proxy uses all with its
 * label. So this one outlasts a killed command.
 */
const spareName = 'kubernetes-takeover'
const sparePath = slicePath.replace(/kubernetes$/, spareName)
const everyMs = 200
const call = { deadlineMs: 2000 }

interface Slice {
  endpoints?: { addresses: string[] }[] | null
}

/** Sends pods to the endpoint, unless the Service has the address of another API server. */
const keepAddress = async (
  { cluster }: StepContext,
  client: KubernetesClient,
  machine: string,
): Promise<void> => {
  const { address } = pick(cluster.machines, machine)
  const endpoints = (await client.find<Slice>(slicePath, call))?.endpoints ?? []
  if (endpoints.some(({ addresses }) => !addresses.includes(address))) return

  const objects = kubernetesServiceObjects(cluster)
  const spare = objects
    .filter(({ kind }) => kind === 'EndpointSlice')
    .map((object) => ({ ...object, metadata: { ...object.metadata, name: spareName } }))
  for (const object of [...objects, ...spare]) await client.apply(object, call)
}

/**
 * kubeadm's API servers add their own addresses to the Service kubernetes, and quorate's do not. So
 * the last of kubeadm's leaves it without an address when it stops, and until then it reverts every
 * declaration. While `start` restarts one of them, this gives pods the endpoint instead. `servers`:
 * clients by machine.
 */
export const withKubernetesService = (
  start: StepWork,
  servers: ReadonlyMap<string, KubernetesClient>,
): StepWork => ({
  observe: start.observe,
  run: async (ctx, machine) => {
    const others = [...servers].flatMap(([name, client]) => (name === machine ? [] : [client]))
    if (!ctx.adopted?.machines.has(machine) || others.length === 0) return start.run(ctx, machine)

    let isRestarting = true
    let at = 0

    // Another API server may answer. If none does, cluster/objects declares the Service later, or
    // reports why it cannot.
    const keep = (): Promise<unknown> =>
      keepAddress(ctx, others[at % others.length] as KubernetesClient, machine).catch(
        (error: unknown) => {
          discardError(error)
          return at++
        },
      )

    const watch = async (): Promise<void> => {
      for (; isRestarting; await setTimeout(everyMs)) await keep()
    }

    await keep()
    const watching = watch()
    try {
      await start.run(ctx, machine)
    } finally {
      isRestarting = false
      await watching
    }
  },
})

/** Deletes the spare slice when `declare` has given the Service its lasting address. */
export const withoutSpareSlice = (declare: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const seen = await declare.observe(ctx, machine)
    if (!ctx.adopted || seen.state !== 'done') return seen

    const reason = `the EndpointSlice ${spareName} is left`
    return queryApi(ctx, async (client) =>
      (await client.find(sparePath)) ? { ...seen, state: 'todo', reason } : seen,
    )
  },
  run: async (ctx, machine) => {
    await declare.run(ctx, machine)
    if (ctx.adopted) await queryApiServer(ctx, (client) => client.delete(sparePath))
  },
})
