import { parseMilliValue } from '../base/quantity.js'
import { apiErrorOf } from '../client/kubernetes-error.js'
import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import type { NodeClient } from './access.js'
import { missingReference, type PodTemplate } from './pod-references.js'
import { applicationOf, controllerOf, isLeaving, type Pod, podName } from './pods.js'
import { blockingWebhooks } from './self-blocking-webhooks.js'

interface Controller extends KubernetesObject {
  spec?: { template?: PodTemplate; volumeClaimTemplates?: KubernetesObject[] }
}

/**
 * The service accounts with which kube-controller-manager creates pods. Policies often depend on
 * the user.
 */
const creators: Readonly<Record<string, string>> = {
  'apps/v1 ReplicaSet': 'replicaset-controller',
  'apps/v1 StatefulSet': 'statefulset-controller',
  'apps/v1 DaemonSet': 'daemon-set-controller',
  'batch/v1 Job': 'job-controller',
  'v1 ReplicationController': 'replication-controller',
}

/** An API server gives the webhooks of a request 34 s. */
const admissionMs = 40_000
const parallelControllers = 16

/**
 * The evicted pod frees its share of a quota. So a quota only rejects the next pod if it was
 * lowered below what is in use.
 */
const isQuotaOnlyFull = (refusal: string): boolean => {
  const [, used, limited] = /exceeded quota: .*, used: (\S+), limited: (\S+)/.exec(refusal) ?? []
  if (!used || !limited) return false

  const amounts = (list: string): number[] =>
    list.split(',').map((entry) => parseMilliValue(entry.split('=')[1]))

  const limits = amounts(limited)
  return amounts(used).every((amount, i) => !(amount > (limits[i] ?? amount)))
}

/** The pod that a controller would create next. */
const nextPod = (
  { apiVersion, kind, metadata, spec }: Controller,
  template: PodTemplate,
): object => {
  const claims = (spec?.volumeClaimTemplates ?? []).map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${metadata.name}-0` },
  }))
  const others = (template.spec.volumes ?? []).filter(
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
    spec: { ...template.spec, volumes: [...claims, ...others] },
  }
}

/**
 * What the admission of the API server says against a pod. A dry run stores nothing. Throws
 * ApiError if there is no verdict now.
 */
const refusalOf = async (
  client: NodeClient,
  namespace: string,
  creator: string,
  pod: object,
): Promise<string | undefined> => {
  const { status, body } = await client.raw(
    'POST',
    `/api/v1/namespaces/${namespace}/pods?dryRun=All`,
    {
      deadlineMs: admissionMs,
      headers: { 'impersonate-user': `system:serviceaccount:kube-system:${creator}` },
      body: pod,
    },
  )

  if (status < 300 || status === 404) return undefined

  const error = apiErrorOf(
    status,
    body.toString('utf8'),
    client.endpoint,
    `try to create a pod in ${namespace}`,
  )
  if (/failed calling webhook|denied (the )?request/.test(error.text)) return error.text
  // The controller completes the template in ways that the trial lacks.
  if (status === 400 || status === 422) return undefined
  if (status !== 403) throw error

  const isNoVerdict =
    /cannot (impersonate|create) resource|being terminated/.test(error.text) ||
    isQuotaOnlyFull(error.text)
  return isNoVerdict ? undefined : error.text.replace(/^pods "[^"]*" is forbidden: /, '')
}

/**
 * Why the controller of a running pod could not start another one now: Pod Security, a policy, a
 * quota or a webhook rejects it, or an object that it needs is gone. None of them affects a pod
 * that already runs. Undefined if it could, or if the controller is not one of Kubernetes.
 */
export const whyNotRecreated = async (
  client: NodeClient,
  pod: Pod,
): Promise<string | undefined> => {
  const owner = controllerOf(pod)
  const creator = owner && creators[`${owner.apiVersion} ${owner.kind}`]
  if (!owner || !creator) return undefined

  const namespace = pod.metadata.namespace ?? 'default'
  const controller = await client.find<Controller>(
    await client.pathOf({ ...owner, metadata: { name: owner.name, namespace } }),
  )
  const template = controller?.spec?.template
  if (!controller || !template) return undefined

  return (
    (await refusalOf(client, namespace, creator, nextPod(controller, template))) ??
    missingReference(client, namespace, template)
  )
}

/**
 * The applications that would not get back the ready pods among these after an eviction. Changes
 * nothing.
 */
export const recreationLosses = async (
  client: NodeClient,
  pods: readonly Pod[],
): Promise<Loss[]> => {
  const examples = new Map<string, Pod>()
  for (const pod of pods) {
    if (isReady(pod) && !isLeaving(pod) && controllerOf(pod)) examples.set(applicationOf(pod), pod)
  }

  if (examples.size === 0) return []

  const webhookOf = await blockingWebhooks(client)

  const lossOf = async ([application, pod]: [string, Pod]): Promise<Loss[]> => {
    const data = { application, pod: podName(pod), namespace: pod.metadata.namespace ?? 'default' }
    const where = pod.spec?.nodeName ? { machine: pod.spec.nodeName } : {}
    const reason = await whyNotRecreated(client, pod)
    if (reason) {
      return [
        {
          loses: 'replica',
          application,
          problem: problem('pod-not-recreated', { ...data, reason }, where),
        },
      ]
    }

    const webhook = await webhookOf(pod)
    return webhook
      ? [
          {
            loses: 'replica',
            application,
            problem: problem('webhook-blocks-itself', { ...data, webhook }, where),
          },
        ]
      : []
  }

  const open = [...examples]
  const losses: Loss[] = []
  while (open.length > 0) {
    losses.push(...(await Promise.all(open.splice(0, parallelControllers).map(lossOf))).flat())
  }

  return losses
}
