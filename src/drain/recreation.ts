// Tests, before a drain, whether the controllers could replace the evicted pods. It creates each
// replacement in a server-side dry run, as the controller's service account.

import { parseMilliValue } from '../base/quantity.js'
import type { Controller } from '../client/kubernetes-controller.js'
import { isWebhookFailure, parseApiError } from '../client/kubernetes-error.js'
import { getControllerRef, type Pod } from '../client/kubernetes-pod.js'
import type { PodTemplateSpec } from '../client/kubernetes-pod-spec.js'
import { admissionTimeoutMs, type NodeClient } from './access.js'
import { findMissingReference } from './pod-references.js'
import { isBelowPartition } from './revisions.js'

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
  template: PodTemplateSpec,
): object => {
  const claims = (spec?.volumeClaimTemplates ?? []).map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${metadata.name}-0` },
  }))
  const otherVolumes = (template.spec?.volumes ?? []).filter(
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

/** Why the cluster does not allow a request. */
export interface Refusal {
  reason: string
  /** An admission webhook does not respond, so the same request may succeed later. */
  isWebhookDown?: boolean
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
): Promise<Refusal | undefined> => {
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
  if (isWebhookFailure(error)) return { reason: error.text, isWebhookDown: true }
  if (/denied (the )?request/.test(error.text)) return { reason: error.text }
  // The pod may be invalid only because it is missing fields that the real controller adds.
  if (status === 400 || status === 422) return undefined
  if (status !== 403) throw error

  const isInconclusive = /cannot (impersonate|create) resource|being terminated/.test(error.text)
  if (isInconclusive) return undefined

  return { reason: error.text.replace(/^pods "[^"]*" is forbidden: /, '') }
}

export interface Recreation {
  /** Why the controller could not start another pod, even after this one is gone. */
  blocker?: string | undefined
  /** A ResourceQuota has room for another pod only after this one is gone. */
  isQuotaFull?: boolean
  /** The blocker is an admission webhook that does not respond. */
  isWebhookDown?: boolean | undefined
}

/**
 * Tests whether the controller of a running pod could start another one now. Pod Security, a
 * policy, a quota or a webhook may reject it, or an object that it needs may be gone. None of them
 * affects a pod that already runs. Finds nothing if the controller is not built into Kubernetes.
 */
export const testRecreation = async (client: NodeClient, pod: Pod): Promise<Recreation> => {
  const owner = getControllerRef(pod)
  const serviceAccount = owner && controllerServiceAccounts[`${owner.apiVersion} ${owner.kind}`]
  if (!owner || !serviceAccount) return {}

  const namespace = pod.metadata.namespace ?? 'default'
  const path = await client.getObjectPath({ ...owner, metadata: { name: owner.name, namespace } })
  const controller = await client.find<Controller>(path)
  if (!controller?.spec?.template) return {}

  const template = isBelowPartition(controller, pod) ? pod : controller.spec.template
  const replacement = buildNextPod(controller, template)
  const refusal = await findAdmissionRefusal(client, namespace, serviceAccount, replacement)
  const isQuotaFull = refusal !== undefined && isQuotaOnlyFull(refusal.reason)
  if (refusal && !isQuotaFull)
    return { blocker: refusal.reason, isWebhookDown: refusal.isWebhookDown }

  return { blocker: await findMissingReference(client, namespace, template), isQuotaFull }
}

export const findRecreationBlocker = async (
  client: NodeClient,
  pod: Pod,
): Promise<string | undefined> => (await testRecreation(client, pod)).blocker
