// The step that reboots one machine: drain it, hand over the etcd leadership, reboot, wait for the
// kubelet and kube-proxy, uncordon, and wait for its applications. The entry point is
// `buildRebootWork`.

import { fallBackTo } from '../base/trace.js'
import { unlessAborted } from '../base/unless-aborted.js'
import { type RetryOptions, until } from '../base/until.js'
import type { Node } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { getCordonReason, nodePath, readNode, uncordon } from '../drain/cordon.js'
import { admitDaemonPods, hasAwayTaint } from '../drain/daemon-pods.js'
import { cordonReasons } from '../drain/intent.js'
import { endTurn } from '../drain/turn.js'
import { prepareToStopAfterApiServer, requireQuorumWithoutMember } from '../etcd/stop.js'
import { readBootId } from '../machine/boot-id.js'
import { guestScript } from '../machine/guest-script.js'
import { controlPlanes, etcdMachines, nodes } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { applicationsPendingReason, requireApplications } from './applications/guard.js'
import { getApplicationRecord } from './applications/record.js'
import type { StepContext } from './context.js'
import { type ComponentNeed, unlessComponentsFail } from './diagnosis/watch.js'
import { movePods, stopDaemonPods } from './move-pods.js'
import { listEarlierNodes, withDrainLosses } from './preview-drain.js'
import { holdPods, releasePods, waitForHeldPods } from './staying-pods.js'
import type { StepStatus, StepWork } from './step.js'
import { renderStopServingScript, stopServingTimeoutMs } from './stop-serving.js'
import { listProvidedServices } from './units.js'

/** Reason for the cordon. */
export const rebootReason = cordonReasons.reboot

const queryTimeoutMs = 3000
/** Large servers test their memory for several minutes at startup. */
const bootTimeoutMs = 900_000
const nodeReadyTimeoutMs = 180_000
const servicesTimeoutMs = 90_000

/** The exit code with which guest/steps/reboot.sh reports that the reboot was refused. */
const refusedExitCode = 75

export interface RebootTargets {
  /**
   * Boot ID of each machine when its reboot was requested. A machine with another boot ID has
   * rebooted.
   */
  before: Readonly<Record<string, string>>
  /** Starts a machine that has stopped and does not start by itself. */
  powerOn?: (machine: string) => Promise<void>
}

const isNode = ({ cluster }: StepContext, machine: string): boolean =>
  nodes(cluster).some((node) => node.name === machine)

const raceWithAbort = <T>(work: Promise<T>, signal?: AbortSignal): Promise<T | undefined> =>
  signal ? unlessAborted(work, signal) : work

/** Like `until`, but the signal also cancels an attempt that waits for a machine. */
const waitUntil = (
  { signal, clock }: StepContext & Pick<ApiAccess, 'clock'>,
  retryOptions: RetryOptions,
  attempt: () => Promise<boolean>,
  onTimeout: (cause: unknown) => never,
): Promise<true> =>
  until(
    { ...retryOptions, signal, clock },
    async () => (await raceWithAbort(attempt(), signal)) || undefined,
    onTimeout,
  )

/** Hands over everything that other machines can take over. Returns the pods that stay. */
const handOver = async (ctx: StepContext, machine: string): Promise<Pod[]> => {
  await requireQuorumWithoutMember(ctx, machine)

  let remainingPods: Pod[] = []
  if (isNode(ctx, machine)) {
    const { left } = await movePods(ctx, machine, `reboot/machine/${machine}`, { kind: 'reboot' })
    remainingPods = await holdPods(ctx, machine, left, bootTimeoutMs + nodeReadyTimeoutMs)
    await stopDaemonPods(ctx, machine, left)
  }

  await prepareToStopAfterApiServer(ctx, machine)
  ctx.signal?.throwIfAborted()

  return remainingPods
}

const acceptPodsAgain = async (ctx: StepContext, machine: string): Promise<void> => {
  await admitDaemonPods(ctx, machine)
  await releasePods(ctx, machine)
  await uncordon(ctx, machine, rebootReason)
}

/**
 * Whether the kubelet has reported since the reboot. Until then, the node still has its old status.
 */
const hasReported = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const bootId = await readBootId(ctx.fleet.machine(machine), queryTimeoutMs)
  const node = await queryApiServer(ctx, (client) => client.find<Node>(nodePath(machine)))
  return bootId !== undefined && node?.status?.nodeInfo?.bootID === bootId && isReady(node)
}

/** Without the rules of kube-proxy, pods that start on the node reach no Service. */
const hasServiceRules = async ({ fleet }: StepContext, machine: string): Promise<boolean> => {
  const script = [
    `nft list map ip kube-proxy service-ips | grep -q 'goto service-'`,
    'nft list chain ip nat KUBE-SERVICES | grep -q KUBE-SVC-',
    `grep -q '^TCP' /proc/net/ip_vs`,
  ].join(' || ')

  const { exit } = await fleet
    .machine(machine)
    .sh(script, { timeoutMs: 10_000, allowFailure: true })
  return exit === 0
}

/**
 * False if the cluster serves its Services in another way. Other nodes count, because an
 * interrupted reboot has removed the machine's rules. `withoutRules` remembers the nodes that have
 * none, so that not every reboot asks all nodes of a cluster without kube-proxy.
 */
const anyNodeHasServiceRules = async (
  ctx: StepContext,
  withoutRules: Set<string>,
): Promise<boolean> => {
  for (const { name } of nodes(ctx.cluster)) {
    if (withoutRules.has(name)) continue

    const hasRules = await hasServiceRules(ctx, name).catch(fallBackTo(undefined))
    if (hasRules) return true
    if (hasRules === false) withoutRules.add(name)
  }

  return false
}

/**
 * Waits for the Service rules, which outlive a kube-proxy that cannot start, but not a reboot.
 * Throws services-missing-after-reboot, so that the next machine is not rebooted.
 */
const waitForServices = (ctx: StepContext, machine: string): Promise<true> =>
  waitUntil(
    ctx,
    {
      waitsFor: `kube-proxy to write its rules on ${machine}`,
      everyMs: 300,
      withinMs: servicesTimeoutMs,
      isTransient: () => true,
    },
    () => hasServiceRules(ctx, machine),
    (cause) => {
      throw problemError(
        'services-missing-after-reboot',
        { seconds: servicesTimeoutMs / 1000 },
        { machine, cause },
      )
    },
  )

/** The components that have to start after a node's boot. */
export const listBootNeeds = ({ cluster }: StepContext, machine: string): ComponentNeed[] => {
  const isStacked = [controlPlanes(cluster), etcdMachines(cluster)].every((machines) =>
    machines.some(({ name }) => name === machine),
  )
  const checkIds = isStacked ? ['nodes/ready', 'control-plane/ready'] : ['nodes/ready']

  return checkIds.map((checkId) => ({ machines: [machine], checkId, isStarting: true }))
}

const waitForKubelet = (ctx: StepContext, machine: string, signal: AbortSignal): Promise<true> =>
  waitUntil(
    { ...ctx, signal },
    // If this machine has the only API server, it can take minutes until it responds.
    {
      waitsFor: `Node ${machine} to become ready`,
      everyMs: 300,
      withinMs: nodeReadyTimeoutMs,
      isTransient: () => true,
    },
    () => hasReported(ctx, machine),
    (cause) => {
      throw problemError(
        'node-not-ready-after-reboot',
        { seconds: nodeReadyTimeoutMs / 1000 },
        { machine, cause },
      )
    },
  )

type BootState = 'not-rebooted' | 'unreachable' | 'rebooted'

const readBootState = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
): Promise<BootState> => {
  const bootId = await readBootId(ctx.fleet.machine(machine), queryTimeoutMs)
  if (bootId === undefined) return 'unreachable'

  return bootId === request.before[machine] ? 'not-rebooted' : 'rebooted'
}

const observeRebootedMachine = async (ctx: StepContext, machine: string): Promise<StepStatus> => {
  if (!isNode(ctx, machine)) return { state: 'done' }
  if (!(await hasReported(ctx, machine))) {
    return { state: 'todo', reason: 'its kubelet has not reported since the reboot' }
  }

  const node = await readNode(ctx, machine)
  const acceptsPods = getCordonReason(node) !== rebootReason && !hasAwayTaint(node)
  if (!acceptsPods) return { state: 'todo', reason: 'accepts no pods yet' }
  if (getApplicationRecord(node)) return { state: 'todo', reason: applicationsPendingReason }

  return { state: 'done' }
}

const observeReboot = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
): Promise<StepStatus> => {
  const bootState = await readBootState(ctx, machine, request)
  if (bootState === 'rebooted') return observeRebootedMachine(ctx, machine)

  const spec = ctx.cluster.machines.find(({ name }) => name === machine)
  const interrupts = spec ? listProvidedServices(spec) : []
  if (bootState === 'unreachable') return { state: 'todo', reason: 'does not respond', interrupts }

  const status: StepStatus = { state: 'todo', reason: 'not rebooted yet', interrupts }
  if (!isNode(ctx, machine)) return status

  const changesFirst = (other: Node): boolean => {
    const { name } = other.metadata
    const isDue = name in request.before && other.status?.nodeInfo?.bootID === request.before[name]
    return isDue && listEarlierNodes(ctx, machine).includes(name)
  }

  return withDrainLosses(ctx, machine, { kind: 'reboot', changesFirst }, status)
}

const prepareReboot = async (ctx: StepContext, machine: string): Promise<Pod[]> => {
  try {
    return await handOver(ctx, machine)
  } catch (error) {
    // The machine keeps running, so it accepts pods again. This must work even after the signal has
    // aborted.
    const { signal: _, ...uncancellableCtx } = ctx
    if (isNode(ctx, machine)) {
      await acceptPodsAgain(uncancellableCtx, machine).catch(fallBackTo(undefined))
    }

    throw error
  }
}

/**
 * Stops the machine's services and reboots it. Returns false if the machine did not confirm. The
 * command can then be repeated, because a machine that has rebooted ignores it.
 */
const sendRebootCommand = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
): Promise<boolean> => {
  const sameBootTest = `[ "$(cat /proc/sys/kernel/random/boot_id)" = "${request.before[machine]}" ]`
  const units = getVipManager(ctx.cluster)?.units.join(' ') ?? ''
  const script = [
    `${sameBootTest} || exit 0\n`,
    renderStopServingScript({ etcd: true }),
    guestScript('steps/reboot.sh', { refused: refusedExitCode, units }),
  ].join('')

  const result = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: stopServingTimeoutMs, allowFailure: true })
    .catch(fallBackTo(undefined))

  if (result?.exit === refusedExitCode) {
    if (isNode(ctx, machine)) await acceptPodsAgain(ctx, machine)
    throw problemError('reboot-refused', { reason: result.stderr.trim().slice(-300) }, { machine })
  }

  return result?.exit === 0
}

const reportProgress = (ctx: StepContext, machine: string, done: number, note: string): void =>
  ctx.emit({
    type: 'step.progress',
    step: `reboot/machine/${machine}`,
    machine,
    done,
    total: 3,
    unit: 'parts',
    note,
  })

/** Waits as long as a boot may take, and starts a machine that has stopped. */
const waitForBootState = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
  isAwaited: (bootState: BootState) => boolean | Promise<boolean>,
): Promise<BootState> => {
  const deadline = new Date(Date.now() + bootTimeoutMs).toISOString().slice(11, 16)
  reportProgress(ctx, machine, 1, `waiting for the machine to boot, until ${deadline} UTC`)

  let bootState: BootState = 'unreachable'
  const attempt = async (): Promise<boolean> => {
    await request.powerOn?.(machine)
    bootState = await readBootState(ctx, machine, request)
    return isAwaited(bootState)
  }

  const waitsFor = `${machine} to boot`
  await waitUntil(ctx, { waitsFor, everyMs: 200, withinMs: bootTimeoutMs }, attempt, () => {
    throw problemError('machine-not-rebooted', { minutes: bootTimeoutMs / 60_000 }, { machine })
  })

  return bootState
}

/**
 * A machine that does not respond may be booting after an interrupted run, or may only be slow. So
 * this waits for its response.
 */
const needsReboot = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
): Promise<boolean> => {
  let bootState = await readBootState(ctx, machine, request)
  if (bootState === 'unreachable') {
    bootState = await waitForBootState(ctx, machine, request, (state) => state !== 'unreachable')
  }

  return bootState === 'not-rebooted'
}

/** Waits for a new boot ID, and repeats the reboot command while it is unconfirmed. */
const waitForBoot = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
  wasConfirmed: boolean,
): Promise<void> => {
  let isConfirmed = wasConfirmed

  await waitForBootState(ctx, machine, request, async (bootState) => {
    if (bootState === 'not-rebooted' && !isConfirmed && !ctx.signal?.aborted) {
      isConfirmed = await sendRebootCommand(ctx, machine, request)
    }

    return bootState === 'rebooted'
  })
}

const runReboot = async (
  ctx: StepContext,
  machine: string,
  request: RebootTargets,
  nodesWithoutRules: Set<string>,
): Promise<void> => {
  const needsServices =
    isNode(ctx, machine) &&
    (await raceWithAbort(anyNodeHasServiceRules(ctx, nodesWithoutRules), ctx.signal))
  let remainingPods: Pod[] = []

  if (await needsReboot(ctx, machine, request)) {
    reportProgress(ctx, machine, 0, 'handing over its work to the other machines')
    remainingPods = await prepareReboot(ctx, machine)

    reportProgress(ctx, machine, 1, 'rebooting')
    // The connection may close before the command returns, or before it arrives.
    const isConfirmed = await sendRebootCommand(ctx, machine, request)
    await waitForBoot(ctx, machine, request, isConfirmed)
  }

  ctx.invalidateCache(machine)
  ctx.resetApiClient()

  if (!isNode(ctx, machine)) return

  reportProgress(ctx, machine, 2, 'waiting for the node and its pods to become Ready')
  await unlessComponentsFail(ctx, listBootNeeds(ctx, machine), (signal) =>
    waitForKubelet(ctx, machine, signal),
  )
  if (needsServices) await waitForServices(ctx, machine)

  await acceptPodsAgain(ctx, machine)
  await waitForHeldPods(ctx, machine, remainingPods)
  endTurn(ctx, machine)
  await requireApplications(ctx, machine, { mayStayCordoned: true })
}

/**
 * Drains, reboots and uncordons a machine, for the phase in plan/reboot-phases.ts. This is a single
 * step, so that an interruption leaves no machine halfway. After a kill, it continues from the
 * current state and does not reboot a machine twice.
 */
export const buildRebootWork = (request: RebootTargets): StepWork => {
  /** Machines that an earlier run has rebooted. They interrupt nothing, so no gate follows them. */
  const unfinished = new Set<string>()
  const runs = new Map<string, Promise<void>>()
  const nodesWithoutRules = new Set<string>()

  const runOnce = (ctx: StepContext, machine: string): Promise<void> => {
    const run =
      runs.get(machine) ??
      runReboot(ctx, machine, request, nodesWithoutRules).finally(() => {
        // The reboot may have repaired its kube-proxy.
        nodesWithoutRules.delete(machine)
        endTurn(ctx, machine)
      })
    runs.set(machine, run)
    return run
  }

  return {
    observe: async (ctx, machine) => {
      const status = await observeReboot(ctx, machine, request)
      if (status.state === 'todo' && !status.interrupts) unfinished.add(machine)
      return status
    },
    run: async (ctx, machine) => {
      const isNext = unfinished.size > 0 && (await needsReboot(ctx, machine, request))

      if (isNext) await Promise.all([...unfinished].map((name) => runOnce(ctx, name)))

      await runOnce(ctx, machine)
    },
  }
}
