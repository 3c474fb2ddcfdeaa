// Before Kubernetes 1.35, a kubelet restart makes pods with probes unready. A takeover waits for
// them on each node, so that an application does not lose replicas on several nodes at once.

import { realClock } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import { type Lease, nodeLeasesPath } from '../../../client/kubernetes-lease.js'
import {
  isLongRunning,
  isPodTerminating,
  listContainers,
  type Pod,
  podName,
} from '../../../client/kubernetes-pod.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../../../drain/access.js'
import { listPodsOnNode } from '../../../drain/pods.js'
import { problemError } from '../../../model/problem.js'
import {
  applicationsPendingReason,
  recordApplications,
  requireApplications,
} from '../../../steps/applications/guard.js'
import {
  readApplicationRecord,
  writeApplicationRecord,
} from '../../../steps/applications/record.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const timeoutMs = 300_000
/** Time for the kubelet to find its pods, and to report them. */
const reportMs = 10_000
/** A kubelet that reaches the API renews its lease at least every 10 s. */
const leaseTimeoutMs = 15_000
const longestProbeMs = 120_000

/** The Ready pods of a node by uid, each with the time at which it became so. */
type ReadyPods = ReadonlyMap<string | undefined, string>

const readySince = ({ status }: Pod): string | undefined => {
  const ready = status?.conditions?.find(
    ({ type, status }) => type === 'Ready' && status === 'True',
  )
  return ready && (ready.lastTransitionTime ?? '')
}

const listRunningPods = async (client: NodeClient, node: string): Promise<Pod[]> =>
  (await listPodsOnNode(client, node)).filter((pod) => isLongRunning(pod) && !isPodTerminating(pod))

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
const probedAfterMs = (pod: Pod): number => {
  const probes = listContainers(pod).flatMap((container) => [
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
 * Waits until no pod is Ready only by a status from the previous kubelet: it has changed, or the
 * kubelet has renewed its lease and has had the time to probe the pod. Returns false if the kubelet
 * cannot report yet.
 */
const waitForFreshStatus = async (
  access: ApiAccess & Pick<StepContext, 'endpoint' | 'emit'>,
  node: string,
  readyBefore: ReadyPods,
): Promise<boolean> => {
  const { signal, clock = realClock } = access
  const leasePath = `${nodeLeasesPath}/${node}`

  const readRenewTime = async (): Promise<string | undefined> => {
    const lease = await queryApiServer(access, (client) => client.find<Lease>(leasePath))
    return lease?.spec?.renewTime
  }

  const initialRenewTime = await readRenewTime()
  const startMs = clock.nowMs()
  let leaseRenewedAtMs: number | undefined
  let pendingPods: Pod[] = []

  const hasFreshStatus = (pod: Pod): boolean =>
    readySince(pod) !== readyBefore.get(pod.metadata.uid) ||
    (leaseRenewedAtMs !== undefined && clock.nowMs() - leaseRenewedAtMs >= probedAfterMs(pod))

  const pollPods = async (): Promise<boolean | undefined> => {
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

      return false
    }

    const runningPods = await queryApiServer(access, (client) => listRunningPods(client, node))
    pendingPods = runningPods.filter(
      (pod) => readyBefore.has(pod.metadata.uid) && !hasFreshStatus(pod),
    )
    return pendingPods.length === 0 || undefined
  }

  const listPending = (): string => pendingPods.map(podName).join(', ')
  const waitsFor = (): string => `the kubelet of ${node} to report on ${listPending()}`

  return until({ waitsFor, everyMs: 1000, withinMs: timeoutMs, signal, clock }, pollPods, () => {
    const data = { node, pods: listPending(), seconds: timeoutMs / 1000 }
    throw problemError('pods-not-ready-again', data, { machine: node })
  })
}

const hasRecord = async (ctx: StepContext, node: string): Promise<boolean> =>
  (await ctx.api(2000)) !== undefined && (await readApplicationRecord(ctx, node)) !== undefined

const waitForPods = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  node: string,
  readyBefore: ReadyPods,
): Promise<void> => {
  const { clock = realClock } = ctx
  const startedMs = clock.nowMs()

  const buildError = (pods: string): Error => {
    const seconds = Math.round((clock.nowMs() - startedMs) / 1000)
    return problemError('pods-not-ready-again', { node, pods, seconds }, { machine: node })
  }

  const hasReported = await waitForFreshStatus(ctx, node, readyBefore)
  if (hasReported) await requireApplications(ctx, node, { waitsForAll: true, buildError })
  else await writeApplicationRecord(ctx, node, [])
}

/**
 * Returns a wrapper and a step. The wrapper records the Ready pods before a step restarts the
 * kubelet on one of the `nodes`. The step waits until they are Ready again, and throws
 * pods-not-ready-again or applications-still-starting.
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
          const readyPods = await listReadyPods(ctx, machine)
          if (readyPods.size > 0) await recordApplications(ctx, machine)
          readyPodsByNode.set(machine, readyPods)
        }
        await restart.run(ctx, machine)
      },
    }),
    waitUntilReadyAgain: {
      observe: async (ctx, machine) => {
        if (readyPodsByNode.get(machine)?.size) {
          return { state: 'todo', reason: 'its kubelet has restarted' }
        }
        if (!(await hasRecord(ctx, machine))) return { state: 'done' }

        // The interruption makes the next node wait.
        return { state: 'todo', reason: applicationsPendingReason, interrupts: ['kubelet'] }
      },
      run: async (ctx, machine) => {
        await waitForPods(ctx, machine, readyPodsByNode.get(machine) ?? new Map())
        readyPodsByNode.delete(machine)
      },
    },
  }
}
