// Keeps the API reachable for pods while a takeover replaces kubeadm's API servers.

import { setTimeout } from 'node:timers/promises'
import { discardError } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { EndpointSlice } from '../../../client/kubernetes-network.js'
import { queryApiServer } from '../../../drain/access.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import { kubernetesServiceObjects } from '../../../render/kubernetes-service.js'
import { observeThroughApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const slicePath = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'
/**
 * A second EndpointSlice, which stays valid even if the command is killed: API servers change only
 * the slice named after the Service, whereas kube-proxy uses all slices with its label.
 */
const spareName = 'kubernetes-takeover'
const sparePath = slicePath.replace(/kubernetes$/, spareName)
const everyMs = 200
const requestOptions = { deadlineMs: 2000 }

/** Sends pods to the endpoint, unless the Service has the address of another API server. */
const ensureServiceAddress = async (
  { cluster }: StepContext,
  client: KubernetesClient,
  machine: string,
): Promise<void> => {
  const { address } = getMachineByName(cluster.machines, machine)
  const endpoints = (await client.find<EndpointSlice>(slicePath, requestOptions))?.endpoints ?? []
  if (endpoints.some(({ addresses }) => !addresses.includes(address))) return

  const objects = kubernetesServiceObjects(cluster)
  const spareSlices = objects
    .filter(({ kind }) => kind === 'EndpointSlice')
    .map((object) => ({ ...object, metadata: { ...object.metadata, name: spareName } }))
  for (const object of [...objects, ...spareSlices]) await client.apply(object, requestOptions)
}

/**
 * Keeps the Service `kubernetes` usable while `start` restarts an API server, by pointing it at the
 * cluster endpoint. kubeadm's API servers add their own addresses to the Service, and quorate's do
 * not. So the last kubeadm API server leaves it empty when it stops, and reverts every change until
 * then. `servers`: API clients by machine.
 */
export const withKubernetesService = (
  start: StepWork,
  servers: ReadonlyMap<string, KubernetesClient>,
): StepWork => ({
  observe: start.observe,
  run: async (ctx, machine) => {
    const otherClients = [...servers].flatMap(([name, client]) =>
      name === machine ? [] : [client],
    )
    if (!ctx.adopted?.machines.has(machine) || otherClients.length === 0) {
      return start.run(ctx, machine)
    }

    let isRestarting = true
    let clientIndex = 0

    // After an error, try the next API server. If none responds, cluster/objects declares the
    // Service later, or reports why it cannot.
    const tryEnsureAddress = (): Promise<unknown> =>
      ensureServiceAddress(
        ctx,
        otherClients[clientIndex % otherClients.length] as KubernetesClient,
        machine,
      ).catch((error: unknown) => {
        discardError(error)
        return clientIndex++
      })

    const watch = async (): Promise<void> => {
      while (isRestarting) {
        await tryEnsureAddress()
        await setTimeout(everyMs)
      }
    }

    await tryEnsureAddress()
    const watcher = watch()
    try {
      await start.run(ctx, machine)
    } finally {
      isRestarting = false
      await watcher
    }
  },
})

/** Deletes the spare slice when `declare` has given the Service its permanent address. */
export const withoutSpareSlice = (declare: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await declare.observe(ctx, machine)
    if (!ctx.adopted || status.state !== 'done') return status

    const reason = `the EndpointSlice ${spareName} is left`
    return observeThroughApi(ctx, async (client) =>
      (await client.find(sparePath)) ? { ...status, state: 'todo', reason } : status,
    )
  },
  run: async (ctx, machine) => {
    await declare.run(ctx, machine)
    if (ctx.adopted) await queryApiServer(ctx, (client) => client.delete(sparePath))
  },
})
