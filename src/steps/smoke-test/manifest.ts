// The manifest of a test pod, written to pass the admission policies that clusters commonly have.

import { parseMilliValue } from '../../base/quantity.js'
import { discardError } from '../../base/trace.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import type { Quantities, ResourceRequirements } from '../../client/kubernetes-container.js'
import { ApiError, isWebhookFailure } from '../../client/kubernetes-error.js'
import type { LiveObject } from '../../client/kubernetes-object.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import type { PodSpec } from '../../client/kubernetes-pod-spec.js'
import type { LimitRange } from '../../client/kubernetes-policy.js'
import { smokeTestLabels } from '../../drain/pods.js'
import type { Cluster } from '../../model/cluster.js'
import { isPolicyRejection } from '../../observe/restrictions.js'
import { probeNamespace, probePodSpec } from '../../render/probe.js'

export const testPodsPath = `/api/v1/namespaces/${probeNamespace}/pods`

/** Explicit requests of zero fit on a full node, and no LimitRange replaces them. */
const preferredResources: ResourceRequirements = {
  requests: { cpu: '0', memory: '0' },
  limits: { memory: '64Mi' },
}

const limits = { cpu: '500m', memory: '64Mi' }
const guaranteed = { cpu: '100m', memory: '64Mi' }
const withStorage = { ...guaranteed, 'ephemeral-storage': '16Mi' }

/** For stricter policies, from the least to the most room that the pod needs on its node. */
const fallbackResources: readonly ResourceRequirements[] = [
  { ...preferredResources, limits },
  { requests: { cpu: '1m', memory: '16Mi' }, limits },
  { requests: { cpu: '10m', memory: '16Mi' }, limits: { memory: '64Mi' } },
  { requests: guaranteed, limits: guaranteed },
  { requests: withStorage, limits: withStorage },
  {},
]

/**
 * The pod bypasses the scheduler and is not critical, so it preempts nothing. If quorate is killed,
 * it terminates by itself.
 */
export const buildTestPod = (
  cluster: Cluster,
  machine: string,
  name = `trial-${machine}`,
  containerOverrides: object = {},
): Pod => {
  const { containers, affinity: _, ...probeSpec } = probePodSpec(cluster) as PodSpec
  const labels = {
    app: 'smoke-test',
    ...smokeTestLabels,
    'app.kubernetes.io/instance': 'smoke-test',
    'app.kubernetes.io/component': 'test',
    'app.kubernetes.io/version': cluster.kubernetesVersion,
    'app.kubernetes.io/part-of': 'quorate',
  }

  const container = {
    ...containers?.[0],
    resources: preferredResources,
    lifecycle: undefined,
    livenessProbe: { tcpSocket: { port: 'http' }, failureThreshold: 30 },
    ...containerOverrides,
  }

  const spec = {
    ...probeSpec,
    nodeName: machine,
    tolerations: [{ operator: 'Exists', effect: 'NoExecute' }],
    activeDeadlineSeconds: 180,
    containers: [container],
  }

  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: probeNamespace, labels },
    spec,
  }
}

const clamp = (
  quantities: Quantities = {},
  ranges: readonly LiveObject<LimitRange>[] = [],
): Quantities => {
  const result = { ...quantities }

  for (const { min = {}, max = {} } of ranges.flatMap(({ spec }) => spec.limits ?? [])) {
    for (const [name, quantity] of Object.entries(result)) {
      const amount = parseMilliValue(quantity)
      if (min[name] && amount < parseMilliValue(min[name])) result[name] = min[name]
      if (max[name] && amount > parseMilliValue(max[name])) result[name] = max[name]
    }
  }

  return result
}

const withResources = (pod: Pod, resources: ResourceRequirements): Pod => ({
  ...pod,
  spec: { ...pod.spec, containers: [{ ...pod.spec?.containers?.[0], resources }] },
})

/** Admission also forbids a pod while its namespace or the API server is not set up. */
const incompleteSetup =
  /is being terminated|looking up service account|not yet ready|status unknown/

const isRejection = (error: unknown): error is ApiError => {
  if (!(error instanceof ApiError)) return false
  if (isPolicyRejection(error)) return true

  return [403, 422].includes(error.status) && !incompleteSetup.test(error.text)
}

/** Whether admission does not let the pod in: on purpose, or because a webhook is down. */
export const isRefusal = (error: unknown): error is ApiError =>
  isRejection(error) || isWebhookFailure(error)

/**
 * Submits the pod with one set of resources after another, until the policies admit it. Otherwise
 * throws the rejection of the most conventional set.
 */
export const submitTestPod = async (
  client: KubernetesClient,
  pod: Pod,
  submit: (candidate: Pod) => Promise<Pod>,
): Promise<Pod> => {
  try {
    return await submit(pod)
  } catch (error) {
    if (!isRejection(error)) throw error
    discardError(error)
  }

  const { items } = await client.list<LiveObject<LimitRange>>(
    `/api/v1/namespaces/${probeNamespace}/limitranges`,
  )
  let rejection: ApiError | undefined

  for (const { requests, limits } of fallbackResources) {
    const resources = { requests: clamp(requests, items), limits: clamp(limits, items) }
    try {
      return await submit(withResources(pod, resources))
    } catch (error) {
      if (!isRejection(error)) throw error
      if (requests === guaranteed) rejection = error
    }
  }

  throw rejection
}
