// Tests the connections of a test pod, and compares them with those of the probe pods, which
// started before the change.

import { fallBackTo } from '../../base/trace.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesList } from '../../client/kubernetes-object.js'
import { getControllerRef } from '../../client/kubernetes-pod.js'
import { listPodsOnNode } from '../../drain/pods.js'
import { diagnosePod } from '../../drain/stuck-pods.js'
import type { PodFacts } from '../../model/observed.js'
import type { ProbeResponse } from '../../observe/live.js'
import { type ProbeAccess, queryPod, type TestPod, toTestPod } from '../../observe/probes.js'
import { probeName, probePort } from '../../render/probe.js'
import { testPodsPath } from './manifest.js'
import { podFailureKeys, type TestFailure } from './test-pod.js'

/** A resolver waits 5 s before it repeats a query. */
const call = { deadlineMs: 8000 }

/** Longer than a restarted kubelet needs to report CoreDNS as ready again. */
const confirmationMs = 20_000

export const testConnections = async (
  client: KubernetesClient,
  access: ProbeAccess,
  pod: TestPod,
): Promise<TestFailure[]> => {
  const responses = await queryPod(client, access, call, pod)
  return responses
    .filter(({ ok }) => !ok)
    .map(({ target, detail, isUntested }) =>
      isUntested
        ? { key: podFailureKeys.notStarted, message: `a new pod cannot be tested: ${detail}` }
        : {
            key: target,
            message: `a new pod does not reach ${target}: ${detail}`,
            finalAfterMs: confirmationMs,
          },
    )
}

/** Two probe pods are enough, because at most one of them is on the changed node. */
const olderPodCount = 2

/** Reads all probe pods only if too few of the first ones are ready. */
const findOlderPods = async (client: KubernetesClient): Promise<TestPod[]> => {
  const labelSelector = `app.kubernetes.io/name=${probeName}`
  const selectReady = ({ items }: KubernetesList): TestPod[] =>
    items
      .map(toTestPod)
      .filter(({ ready }) => ready)
      .slice(0, olderPodCount)

  const firstPage = await client.list(testPodsPath, { labelSelector, limit: 8 })
  const pods = selectReady(firstPage)
  if (pods.length === olderPodCount || !firstPage.metadata?.continue) return pods

  return selectReady(await client.list(testPodsPath, { labelSelector }))
}

const queryOlderPods = async (
  client: KubernetesClient,
  access: ProbeAccess,
): Promise<ProbeResponse[]> => {
  const queries = (await findOlderPods(client)).map((pod) => queryPod(client, access, call, pod))
  return (await Promise.all(queries)).flat().filter(({ isUntested }) => !isUntested)
}

const isReached = (responses: readonly ProbeResponse[], target: string): boolean =>
  responses.some((response) => response.target === target && response.ok)

/** The targets that the probe pods do not reach. They stand in for a missing baseline. */
export const listTargetsUnreachedByAll = async (
  client: KubernetesClient,
  access: ProbeAccess,
): Promise<string[]> => {
  const responses = await queryOlderPods(client, access)
  const targets = new Set(responses.map(({ target }) => target))
  return [...targets].filter((target) => !isReached(responses, target))
}

/** Whether the node is overloaded, or may still be starting kube-proxy or its network plugin. */
const isNodeBusy = async (
  client: KubernetesClient,
  { namespace, name, node = '' }: PodFacts,
): Promise<boolean> => {
  const response = await client
    .proxyPod({ namespace, name, port: probePort }, '/healthz', { deadlineMs: 2000 })
    .catch(fallBackTo(undefined))
  if (!response) return true

  const pods = await listPodsOnNode(client, node)
  return pods
    .filter((pod) => getControllerRef(pod)?.kind === 'DaemonSet')
    .some((pod) => diagnosePod(pod)?.kind === 'starting')
}

/**
 * A failed connection is evidence against a change only while the pod responds promptly, and older
 * pods reach the same target. Other failures are waited for.
 */
export const weighConnectionFailures = async (
  client: KubernetesClient,
  access: ProbeAccess,
  pod: PodFacts,
  failures: readonly TestFailure[],
): Promise<TestFailure[]> => {
  if (failures.length === 0) return []

  const responses = (await isNodeBusy(client, pod)) ? [] : await queryOlderPods(client, access)
  return failures.map((failure) =>
    isReached(responses, failure.key) ? failure : { ...failure, finalAfterMs: undefined },
  )
}
