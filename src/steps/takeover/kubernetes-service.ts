import { setTimeout } from 'node:timers/promises'
import type { KubernetesClient } from '../../client/kubernetes.js'
import { pick } from '../../machine/ssh-fleet.js'
import { kubernetesServiceObjects } from '../../render/kubernetes-service.js'
import type { StepContext } from '../context.js'
import type { StepWork } from '../step.js'

const slicePath = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'
const everyMs = 200
const call = { deadlineMs: 2000 }

interface Slice {
  endpoints?: { addresses: string[] }[] | null
}

/** Sends pods to the endpoint, unless the Service has the address of another API server. */
const keepAddress = async ({ cluster }: StepContext, client: KubernetesClient, machine: string): Promise<void> => {
  const { address } = pick(cluster.machines, machine)
  const endpoints = (await client.find<Slice>(slicePath, call))?.endpoints ?? []
  if (endpoints.some(({ addresses }) => !addresses.includes(address))) return
  for (const object of kubernetesServiceObjects(cluster)) await client.apply(object, call)
}

/**
 * kubeadm's API servers add their own addresses to the Service kubernetes, and quorate's do not. So the last of kubeadm's leaves it without an
 * address when it stops, and until then it reverts every declaration. While `start` restarts one of them, this gives pods the endpoint instead.
 * `servers`: clients by machine.
 */
export const withKubernetesService = (start: StepWork, servers: ReadonlyMap<string, KubernetesClient>): StepWork => ({
  observe: start.observe,
  run: async (ctx, machine) => {
    const others = [...servers].flatMap(([name, client]) => (name === machine ? [] : [client]))
    if (!ctx.adopted?.machines.has(machine) || others.length === 0) return start.run(ctx, machine)
    let isRestarting = true
    const watch = async (): Promise<void> => {
      for (let at = 0; isRestarting; await setTimeout(everyMs)) {
        // Another API server may answer. If none does, cluster/objects declares the Service later, or reports why it cannot.
        await keepAddress(ctx, others[at % others.length] as KubernetesClient, machine).catch(() => at++)
      }
    }
    const watching = watch()
    try {
      await start.run(ctx, machine)
    } finally {
      isRestarting = false
      await watching
    }
  },
})
