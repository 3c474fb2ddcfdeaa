// Explains why the API server rejects a Service: another one has its node port or its cluster IP.
// The API server does not say which. quorate never deletes that one first, because it may serve.

import { fallBackTo } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Service } from '../../../client/kubernetes-network.js'
import { formatObjectName, type KubernetesObject } from '../../../client/kubernetes-object.js'
import { formatHint } from '../../../model/hint-context.js'
import { type Diagnosis, ProblemError } from '../../../model/problem.js'
import { requireApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import { addonDefaults } from '../settings.js'
import { readDesiredAddon } from './desired.js'
import { getAddonOwner, isRelease } from './owners.js'
import { readReleases } from './releases.js'

interface ServiceConflict {
  service: KubernetesObject
  holder: KubernetesObject
  field: 'node port' | 'cluster IP'
  value: string | number
}

/** The API server has no code for this, and gives a healthCheckNodePort the status 500. */
export const isAllocationFailure = (text: string): boolean =>
  /provided (port|IP) is already allocated/.test(text)

/** What only one Service can have. Health checks use node ports too. */
const listAllocations = ({ kind, spec }: Service): Pick<ServiceConflict, 'field' | 'value'>[] => {
  if (kind !== 'Service' || !spec) return []

  const ports = [...(spec.ports ?? []).map(({ nodePort }) => nodePort), spec.healthCheckNodePort]
  const addresses = [spec.clusterIP, ...(spec.clusterIPs ?? [])].filter((ip) => ip !== 'None')

  return [
    ...ports.flatMap((value) => (value ? [{ field: 'node port', value } as const] : [])),
    ...addresses.flatMap((value) => (value ? [{ field: 'cluster IP', value } as const] : [])),
  ]
}

const isSameService = (declared: KubernetesObject, live: KubernetesObject): boolean =>
  declared.kind === 'Service' &&
  declared.metadata.name === live.metadata.name &&
  (declared.metadata.namespace ?? addonDefaults.namespace) === live.metadata.namespace

/** The first of the declared Services that needs what another live one has. */
export const findServiceConflict = (
  declared: readonly KubernetesObject[],
  live: readonly KubernetesObject[],
): ServiceConflict | undefined => {
  for (const service of declared) {
    for (const allocation of listAllocations(service)) {
      const holder = live.find(
        (other) =>
          !isSameService(service, other) &&
          listAllocations(other).some(({ value }) => value === allocation.value),
      )
      if (holder) return { service, holder, ...allocation }
    }
  }

  return undefined
}

/** `removed`: an add-on has created the Service, and no longer declares it. */
const findHolderState = async (
  ctx: StepContext,
  client: KubernetesClient,
  holder: KubernetesObject,
): Promise<'declared' | 'removed' | 'foreign'> => {
  const owner = getAddonOwner(holder)
  if (!owner || (isRelease(owner) && !(await readReleases(client)).has(owner))) return 'foreign'

  const { objects } = await readDesiredAddon(ctx, client, owner)
  return objects.some((object) => isSameService(object, holder)) ? 'declared' : 'removed'
}

const diagnose = async (
  ctx: StepContext,
  declared: readonly KubernetesObject[],
): Promise<Diagnosis | undefined> => {
  const client = await requireApi(ctx)
  const { items } = await client.list('/api/v1/services')
  const liveServices = items.map((item) => ({ ...item, apiVersion: 'v1', kind: 'Service' }))
  const conflict = findServiceConflict(declared, liveServices)
  if (!conflict) return undefined

  const { service, holder, field, value } = conflict
  const { name, namespace } = holder.metadata
  const cause = `${formatObjectName(holder)} has the ${field} ${value}`
  const otherValue = `give ${formatObjectName(service)} another ${field}, then run {apply}`

  const explanations = {
    removed: {
      text: `${cause}. It is no longer in its add-on, but stays until the new objects are applied`,
      hint: `delete it first. Its clients get no response until both commands have finished: quorate kubectl -- delete -n ${namespace} service ${name}; {apply}`,
    },
    declared: {
      text: `${cause}, and is in an add-on too`,
      hint: `${otherValue}. To move the ${field}, free it in one change, and use it in the next`,
    },
    foreign: { text: `${cause}, and no add-on has created it`, hint: otherValue },
  }
  const { text, hint } = explanations[await findHolderState(ctx, client, holder)]

  return { causes: [{ text }], hint: formatHint(hint) }
}

/** Adds the conflict of one of these objects to their error. Without one, returns the error. */
export const explainServiceConflict = async (
  ctx: StepContext,
  error: ProblemError,
  declared: readonly KubernetesObject[],
): Promise<ProblemError> => {
  const diagnosis = await diagnose(ctx, declared).catch(fallBackTo(undefined))
  return diagnosis ? new ProblemError({ ...error.problem, diagnosis }) : error
}
