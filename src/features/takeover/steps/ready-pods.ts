// Before Kubernetes 1.35, a kubelet restart makes pods with probes unready. A takeover waits for
// them on each node, so that an application does not lose replicas on several nodes at once.

import { realClock } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const timeoutMs = 300_000
/** Time for the kubelet to find its pods, and to report them. */
const reportMs = 10_000
/** A kubelet that reaches the API renews its lease at least every 10 s. */
const leaseTimeoutMs = 15_000
const longestProbeMs = 120_000

interface Container {
  readinessProbe?: { periodSeconds?: number }
  startupProbe?: { periodSeconds?: number }
}

interface Pod {
  metadata: {
    uid: string
    name: string
    namespace: string
    deletionTimestamp?: string
    annotations?: Record<string, string>
  }
  spec: { containers: Container[]; initContainers?: Container[] }
  status?: {
    phase?: string
    conditions?: { type: string; status: string; lastTransitionTime?: string }[]
  }
}

/** The Ready pods of a node by uid, each with the time at which it became so. */
type ReadyPods = ReadonlyMap<string, string>

const readySince = ({ status }: Pod): string | undefined => {
  const ready = status?.conditions?.find(
    ({ type, status }) => type === 'Ready' && status === 'True',
  )
  return ready && (ready.lastTransitionTime ?? '')
}

/** Omits terminating pods, and static pods, which have their own checks. */
const listRunningPods = async (client: NodeClient, node: string): Promise<Pod[]> =>
  (await client.list<Pod>('/api/v1/pods', { fieldSelector: `spec.nodeName=${node}` })).items.filter(
    ({ metadata, status }) =>
      !metadata.deletionTimestamp &&
      !metadata.annotations?.['kubernetes.io/config.mirror'] &&
      status?.phase === 'Running',
  )

/** Empty if the API is down, because the restart may be what repairs it. */
const listReadyPods = async (access: ApiAccess, node: string): Promise<ReadyPods> => {
  const pods = (await access.api(5000))
    ? await queryApiServer(
        access,
        (client) => listRunningPods(client, node),
        () => [],
      )
    : []

  return new Map(
    pods.flatMap((pod) =>
      readySince(pod) === undefined ? [] : [[pod.metadata.uid, readySince(pod) ?? '']],
    ),
  )
}

/**
 * The longest time that a restarted kubelet needs to probe a pod: it begins each probe at a random
 * time in its period (prober/worker.go).
 */
const probedAfterMs = ({ spec }: Pod): number => {
  const probes = [...spec.containers, ...(spec.initContainers ?? [])].flatMap((container) => [
    container.readinessProbe ?? [],
    container.startupProbe ?? [],
  ])
  const periods = probes.flat().map(({ periodSeconds = 10 }) => periodSeconds * 1000)

  return periods.length === 0 ? 0 : reportMs + Math.min(longestProbeMs, Math.max(...periods))
}

const isEndpointUp = async ({ endpoint }: Pick<StepContext, 'endpoint'>): Promise<boolean> =>
  endpoint === undefined ||
  (await endpoint.version({ deadlineMs: 3000 }).catch(fallBackTo(undefined))) !== undefined

/**
 * Waits until the previously Ready pods are Ready again. A pod status may be left over from the
 * previous kubelet, so it is trusted only if the pod has become Ready anew, or if the kubelet has
 * renewed its lease and has had the time to probe the pod.
 */
const waitForPods = async (
  access: ApiAccess & Pick<StepContext, 'endpoint' | 'emit'>,
  node: string,
  readyBefore: ReadyPods,
): Promise<void> => {
  const { signal, clock = realClock } = access
  const leasePath = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${node}`

  const readRenewTime = async (): Promise<string | undefined> => {
    const lease = await queryApiServer(access, (client) =>
      client.find<{ spec?: { renewTime?: string } }>(leasePath),
    )
    return lease?.spec?.renewTime
  }

  const initialRenewTime = await readRenewTime()
  const startMs = clock.nowMs()
  let leaseRenewedAtMs: number | undefined
  let pendingPods: Pod[] = []

  const isReadyAgain = (pod: Pod): boolean => {
    const since = readySince(pod)
    if (since === undefined) return false

    return (
      since !== readyBefore.get(pod.metadata.uid) ||
      (leaseRenewedAtMs !== undefined && clock.nowMs() - leaseRenewedAtMs >= probedAfterMs(pod))
    )
  }

  const pollPods = async (): Promise<true | undefined> => {
    if (leaseRenewedAtMs === undefined && (await readRenewTime()) !== initialRenewTime) {
      leaseRenewedAtMs = clock.nowMs()
    }
    // Stop waiting if the kubelet cannot report because the endpoint is down: the load balancers of
    // a new endpoint may start only after this step.
    if (
      leaseRenewedAtMs === undefined &&
      clock.nowMs() - startMs >= leaseTimeoutMs &&
      !(await isEndpointUp(access))
    ) {
      access.emit({
        type: 'note',
        level: 'warning',
        text: 'not waiting for its pods, because the endpoint does not respond yet',
        machine: node,
      })

      return true
    }

    const runningPods = await queryApiServer(access, (client) => listRunningPods(client, node))
    pendingPods = runningPods.filter(
      (pod) => readyBefore.has(pod.metadata.uid) && !isReadyAgain(pod),
    )
    return pendingPods.length === 0 || undefined
  }

  await until({ everyMs: 1000, withinMs: timeoutMs, signal, clock }, pollPods, () => {
    const pods = pendingPods
      .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`)
      .join(', ')
    throw problemError(
      'pods-not-ready-again',
      { node, pods, seconds: timeoutMs / 1000 },
      { machine: node },
    )
  })
}

/**
 * Returns a wrapper and a step. The wrapper records the Ready pods before a step restarts the
 * kubelet on one of the `nodes`. The step waits until they are Ready again, and throws
 * pods-not-ready-again after five minutes.
 */
export const readyPodsWork = (
  nodes: readonly string[],
): { withReadyPodsRecorded(restart: StepWork): StepWork; waitUntilReadyAgain: StepWork } => {
  const readyPodsByNode = new Map<string, ReadyPods>()
  return {
    withReadyPodsRecorded: (restart) => ({
      observe: restart.observe,
      run: async (ctx, machine) => {
        if (nodes.includes(machine) && !readyPodsByNode.has(machine)) {
          readyPodsByNode.set(machine, await listReadyPods(ctx, machine))
        }
        await restart.run(ctx, machine)
      },
    }),
    waitUntilReadyAgain: {
      observe: async (_, machine) =>
        readyPodsByNode.get(machine)?.size
          ? { state: 'todo', reason: 'its kubelet has restarted' }
          : { state: 'done' },
      run: async (ctx, machine) => {
        await waitForPods(ctx, machine, readyPodsByNode.get(machine) ?? new Map())
        readyPodsByNode.delete(machine)
      },
    },
  }
}
