// Tests, before a drain, whether the controllers could replace the evicted pods. It creates each
// replacement in a server-side dry run, as the controller's service account.

import { parseMilliValue } from '../base/quantity.js'
import { parseApiError } from '../client/kubernetes-error.js'
import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  getControllerRef,
  isPodTerminating,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { Loss } from '../model/plan.js'
import { type Problem, problem } from '../model/problem.js'
import type { NodeClient } from './access.js'
import { findMissingReference, type PodTemplate } from './pod-references.js'
import { createBlockingWebhookFinder } from './self-blocking-webhooks.js'

interface Controller extends KubernetesObject {
  spec?: { template?: PodTemplate; volumeClaimTemplates?: KubernetesObject[] }
}

/**
 * The service accounts with which kube-controller-manager creates pods. The dry run impersonates
 * them, because admission policies often depend on the user.
 */
const controllerServiceAccounts: Readonly<Record<string, string>> = {
  'apps/v1 ReplicaSet': 'replicaset-controller',
  'apps/v1 StatefulSet': 'statefulset-controller',
  'apps/v1 DaemonSet': 'daemon-set-controller',
  'batch/v1 Job': 'job-controller',
  'v1 ReplicationController': 'replication-controller',
}

/** Longer than the 34 s that an API server gives the webhooks of a request. */
const admissionTimeoutMs = 40_000
const parallelControllers = 16

/**
 * Whether a quota refused the pod although its usage is within the limits. An evicted pod frees its
 * share, so a quota rejects the replacement only if it was lowered below the current usage.
 */
const isQuotaOnlyFull = (refusal: string): boolean => {
  const [, used, limited] = /exceeded quota: .*, used: (\S+), limited: (\S+)/.exec(refusal) ?? []
  if (!used || !limited) return false

  const parseAmounts = (list: string): number[] =>
    list.split(',').map((entry) => parseMilliValue(entry.split('=')[1]))

  const limits = parseAmounts(limited)
  const isOverLimit = parseAmounts(used).some((amount, i) => amount > (limits[i] ?? amount))
  return !isOverLimit
}

/** The pod that a controller would create next. */
const buildNextPod = (
  { apiVersion, kind, metadata, spec }: Controller,
  template: PodTemplate,
): object => {
  const claims = (spec?.volumeClaimTemplates ?? []).map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${metadata.name}-0` },
  }))
  const otherVolumes = (template.spec.volumes ?? []).filter(
    ({ name }) => !claims.some((claim) => claim.name === name),
  )
  const ownerReferences = [
    { apiVersion, kind, name: metadata.name, uid: metadata.uid, controller: true },
  ]

  const { labels, annotations } = template.metadata ?? {}
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { generateName: `${metadata.name}-`, labels, annotations, ownerReferences },
    spec: { ...template.spec, volumes: [...claims, ...otherVolumes] },
  }
}

/**
 * Creates the pod in a dry run, and returns the reason if admission control rejects it. Throws
 * ApiError if the API server cannot decide now.
 */
const findAdmissionRefusal = async (
  client: NodeClient,
  namespace: string,
  serviceAccount: string,
  pod: object,
): Promise<string | undefined> => {
  const { status, body } = await client.raw(
    'POST',
    `/api/v1/namespaces/${namespace}/pods?dryRun=All`,
    {
      deadlineMs: admissionTimeoutMs,
      headers: { 'impersonate-user': `system:serviceaccount:kube-system:${serviceAccount}` },
      body: pod,
    },
  )

  if (status < 300 || status === 404) return undefined

  const error = parseApiError(
    status,
    body.toString('utf8'),
    client.endpoint,
    `try to create a pod in ${namespace}`,
  )
  if (/failed calling webhook|denied (the )?request/.test(error.text)) return error.text
  // The pod may be invalid only because it is missing fields that the real controller adds.
  if (status === 400 || status === 422) return undefined
  if (status !== 403) throw error

  const isInconclusive =
    /cannot (impersonate|create) resource|being terminated/.test(error.text) ||
    isQuotaOnlyFull(error.text)
  return isInconclusive ? undefined : error.text.replace(/^pods "[^"]*" is forbidden: /, '')
}

/**
 * Why the controller of a running pod could not start another one now: Pod Security, a policy, a
 * quota or a webhook rejects it, or an object that it needs is gone. None of them affects a pod
 * that already runs. Undefined if it could, or if the controller is not built into Kubernetes.
 */
export const findRecreationBlocker = async (
  client: NodeClient,
  pod: Pod,
): Promise<string | undefined> => {
  const owner = getControllerRef(pod)
  const serviceAccount = owner && controllerServiceAccounts[`${owner.apiVersion} ${owner.kind}`]
  if (!owner || !serviceAccount) return undefined

  const namespace = pod.metadata.namespace ?? 'default'
  const path = await client.getObjectPath({ ...owner, metadata: { name: owner.name, namespace } })
  const controller = await client.find<Controller>(path)
  const template = controller?.spec?.template
  if (!controller || !template) return undefined

  const replacement = buildNextPod(controller, template)
  const refusal = await findAdmissionRefusal(client, namespace, serviceAccount, replacement)
  return refusal ?? findMissingReference(client, namespace, template)
}

/**
 * Finds the applications whose ready pods would not be recreated after an eviction. Tests one pod
 * of each application, and changes nothing.
 */
export const findRecreationLosses = async (
  client: NodeClient,
  pods: readonly Pod[],
): Promise<Loss[]> => {
  const podByApplication = new Map<string, Pod>()
  for (const pod of pods) {
    if (isReady(pod) && !isPodTerminating(pod) && getControllerRef(pod)) {
      podByApplication.set(getApplicationName(pod), pod)
    }
  }

  if (podByApplication.size === 0) return []

  const findBlockingWebhook = await createBlockingWebhookFinder(client)

  const findLoss = async ([application, pod]: [string, Pod]): Promise<Loss | undefined> => {
    const data = { application, pod: podName(pod), namespace: pod.metadata.namespace ?? 'default' }
    const location = pod.spec?.nodeName ? { machine: pod.spec.nodeName } : {}
    const toLoss = (cause: Problem): Loss => ({ loses: 'replica', application, problem: cause })

    const reason = await findRecreationBlocker(client, pod)
    if (reason) return toLoss(problem('pod-not-recreated', { ...data, reason }, location))

    const webhook = await findBlockingWebhook(pod)
    if (webhook) return toLoss(problem('webhook-blocks-itself', { ...data, webhook }, location))

    return undefined
  }

  const queue = [...podByApplication]
  const losses: Loss[] = []
  while (queue.length > 0) {
    const batch = queue.splice(0, parallelControllers)
    const results = await Promise.all(batch.map(findLoss))
    losses.push(...results.filter((loss) => loss !== undefined))
  }

  return losses
}
