// Detects the user's admission policies and NetworkPolicies that block quorate's test pods, so that
// checks can tell a deliberate restriction from a broken cluster.

import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { type ApiError, parseApiError } from '../client/kubernetes-error.js'
import { isExemptionName } from '../features/addons/render/policy-exemptions.js'
import type { Cluster } from '../model/cluster.js'
import { probeName, probeNamespace, probePodSpec } from '../render/probe.js'

/**
 * Sends a new object through admission without storing it. Returns the refusal, if any. Throws
 * TransportError.
 */
export const dryRunCreate = async (
  client: Pick<KubernetesClient, 'raw' | 'endpoint'>,
  path: string,
  body: object,
  call: CallOptions,
): Promise<ApiError | undefined> => {
  const response = await client.raw('POST', `${path}?dryRun=All`, {
    ...call,
    body,
    repeatable: true,
  })

  return response.status < 300
    ? undefined
    : parseApiError(
        response.status,
        response.body.toString('utf8'),
        client.endpoint,
        `POST ${path}`,
      )
}

/**
 * The messages with which ResourceQuota, LimitRange, PodSecurity, webhooks and admission policies
 * deliberately reject an object.
 */
const policyRejection =
  /(exceeded|failed) quota|(minimum|maximum) \S+ usage|limit to request ratio|violates PodSecurity|denied (the )?request/

export const isPolicyRejection = ({ text }: Pick<ApiError, 'text'>): boolean =>
  policyRejection.test(text)

/** Why an admission policy rejects quorate's test pods. Undefined if none does. */
export const findTestPodRejection = async (
  client: KubernetesClient,
  cluster: Cluster,
  call: CallOptions,
): Promise<string | undefined> => {
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { generateName: `${probeName}-` },
    spec: probePodSpec(cluster),
  }

  const refusal = await dryRunCreate(client, `/api/v1/namespaces/${probeNamespace}/pods`, pod, call)
  if (!refusal || !isPolicyRejection(refusal)) return undefined

  return refusal.text.replace(/^pods "\S+" is forbidden: /, '')
}

/** The first NetworkPolicy that may block the pods of a namespace, as namespace/name. */
export const findNetworkPolicy = async (
  client: KubernetesClient,
  namespace: string,
  call: CallOptions,
): Promise<string | undefined> => {
  const { items } = await client.list(
    `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`,
    call,
  )

  const names = items.map(({ metadata }) => metadata.name)
  if (namespace === probeNamespace && names.some(isExemptionName)) return undefined

  const name = names.find((candidate) => !isExemptionName(candidate))
  return name && `${namespace}/${name}`
}
