import { fallBackTo } from '../base/trace.js'
import { unlessAborted } from '../base/unless-aborted.js'
import { type RetryOptions, until } from '../base/until.js'
import { isReady } from '../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { cordonReasons } from '../drain/assess.js'
import { cordonedFor, type Node, nodePath, readNode, uncordon } from '../drain/cordon.js'
import { admitDaemonPods, keepsDaemonPodsAway, readyDaemonSetsOn } from '../drain/daemon-pods.js'
import { isLeaving, podName, podsOn } from '../drain/pods.js'
import { endTurn } from '../drain/turn.js'
import { prepareToStopAfterApiServer, requireOthers } from '../etcd/stop.js'
import { bootIdOf } from '../machine/boot-id.js'
import { guestScript } from '../machine/guest-script.js'
import { nodes } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { movePods, stopDaemonPods, warnAbout, withLosses } from './move-pods.js'
import type { StepStatus, StepWork } from './step.js'
import { stopServing, stopServingMs } from './stop-serving.js'
import { providedBy } from './units.js'

/** Reason for the cordon. */
export const rebootReason = cordonReasons.reboot

const queryTimeoutMs = 3000
/** Large servers test their memory for several minutes at startup. */
const bootMs = 900_000
const registerMs = 180_000
const servicesMs = 90_000
const daemonsMs = 180_000

const refusedExit = 75

export interface Reboots {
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

const orAborted = <T>(work: Promise<T>, signal?: AbortSignal): Promise<T | undefined> =>
  signal ? unlessAborted(work, signal) : work

/** Like `until`, but the signal also ends an attempt that waits for a machine. */
const wait = (
  { signal, clock }: StepContext & Pick<ApiAccess, 'clock'>,
  patience: RetryOptions,
  attempt: () => Promise<boolean>,
  late: (cause: unknown) => never,
): Promise<true> =>
  until(
    { ...patience, signal, clock },
    async () => (await orAborted(attempt(), signal)) || undefined,
    late,
  )

/** Hands over everything that other machines can take over. Returns the pods that stay. */
const handOver = async (ctx: StepContext, machine: string): Promise<string[]> => {
  await requireOthers(ctx, machine)
  const drained = isNode(ctx, machine)
    ? await movePods(ctx, machine, `reboot/machine/${machine}`, { how: 'reboot' })
    : undefined
  if (drained) await stopDaemonPods(ctx, machine)
  await prepareToStopAfterApiServer(ctx, machine)
  ctx.signal?.throwIfAborted()

  return drained?.left ?? []
}

/** Kubernetes deletes the pods of a node that is away for longer than they tolerate. */
const reportDeleted = async (
  ctx: StepContext,
  machine: string,
  left: readonly string[],
): Promise<void> => {
  if (left.length === 0) return

  const present = (await queryApiServer(ctx, (client) => podsOn(client, machine)))
    .filter((pod) => !isLeaving(pod))
    .map(podName)
  const deleted = left.filter((name) => !present.includes(name))

  warnAbout(
    ctx,
    machine,
    deleted,
    'Kubernetes deleted these pods during the reboot; only those with a controller start again',
  )
}

const takePodsAgain = async (ctx: StepContext, machine: string): Promise<void> => {
  await admitDaemonPods(ctx, machine)
  await uncordon(ctx, machine, rebootReason)
}

/** Such as the network plugin or a storage driver, which the pods of the next machine need. */
const waitForDaemonSets = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  machine: string,
  desired: readonly string[],
): Promise<void> => {
  let missing = desired

  const areBack = async (): Promise<true | undefined> => {
    const ready = await readyDaemonSetsOn(ctx, machine)
    missing = desired.filter((name) => !ready.includes(name))
    return missing.length === 0 || undefined
  }

  const isLate = (): true => true
  if (desired.length > 0) {
    await until(
      { everyMs: 500, withinMs: daemonsMs, signal: ctx.signal, clock: ctx.clock },
      areBack,
      isLate,
    )
  }

  warnAbout(
    ctx,
    machine,
    missing,
    `${daemonsMs / 1000} s after the reboot, these DaemonSets have no ready pod there`,
  )
}

/**
 * Whether the kubelet has reported since the reboot. Until then, the node still has its old status.
 */
const hasReported = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const bootId = await bootIdOf(ctx.fleet.machine(machine), queryTimeoutMs)
  const node = await queryApiServer(ctx, (client) => client.find<Node>(nodePath(machine)))
  return bootId !== undefined && node?.status?.nodeInfo?.bootID === bootId && isReady(node)
}

/** Without the rules of kube-proxy, pods that start on the node reach no Service. */
const hasServiceRules = async ({ fleet }: StepContext, machine: string): Promise<boolean> => {
  const rules = [
    `nft list map ip kube-proxy service-ips | grep -q 'goto service-'`,
    'nft list chain ip nat KUBE-SERVICES | grep -q KUBE-SVC-',
    `grep -q '^TCP' /proc/net/ip_vs`,
  ].join(' || ')

  return (
    (await fleet.machine(machine).sh(rules, { timeoutMs: 10_000, allowFailure: true })).exit === 0
  )
}

/**
 * False if the cluster serves its Services in another way. Other nodes count, because an
 * interrupted reboot has removed the machine's rules.
 */
const anyHasServiceRules = async (ctx: StepContext): Promise<boolean> => {
  for (const { name } of nodes(ctx.cluster)) {
    if (await hasServiceRules(ctx, name).catch(fallBackTo(false))) return true
  }
  return false
}

/**
 * Rules outlive a kube-proxy that cannot start, but not a reboot. Throws
 * services-missing-after-reboot, which keeps the next machine running.
 */
const waitForServices = (ctx: StepContext, machine: string): Promise<true> =>
  wait(
    ctx,
    { everyMs: 300, withinMs: servicesMs, passing: () => true },
    () => hasServiceRules(ctx, machine),
    (cause) => {
      throw problemError(
        'services-missing-after-reboot',
        { seconds: servicesMs / 1000 },
        { machine, cause },
      )
    },
  )

/**
 * The step for the phase in plan/reboot-phases.ts. It is a single step for each machine, so that an
 * interruption leaves no machine halfway. After a kill, it continues from the current state and
 * does not reboot a machine twice.
 */
export const rebootWork = ({ before, powerOn }: Reboots): StepWork => {
  const stateOf = async (
    ctx: StepContext,
    machine: string,
  ): Promise<'as-before' | 'away' | 'rebooted'> => {
    const now = await bootIdOf(ctx.fleet.machine(machine), queryTimeoutMs)
    return now === undefined ? 'away' : now === before[machine] ? 'as-before' : 'rebooted'
  }

  const observe: StepWork['observe'] = async (ctx, machine) => {
    const state = await stateOf(ctx, machine)
    if (state !== 'rebooted') {
      const spec = ctx.cluster.machines.find((candidate) => candidate.name === machine)
      const why = state === 'away' ? 'does not respond' : 'not rebooted yet'
      const seen: StepStatus = {
        state: 'todo',
        reason: why,
        interrupts: spec ? providedBy(spec) : [],
      }

      return state === 'as-before' && isNode(ctx, machine)
        ? withLosses(ctx, machine, { how: 'reboot' }, seen)
        : seen
    }

    if (!isNode(ctx, machine)) return { state: 'done' }
    if (!(await hasReported(ctx, machine))) {
      return { state: 'todo', reason: 'its kubelet has not reported since the reboot' }
    }

    const node = await readNode(ctx, machine)
    const isOpen = cordonedFor(node) !== rebootReason && !keepsDaemonPodsAway(node)
    return isOpen ? { state: 'done' } : { state: 'todo', reason: 'accepts no pods yet' }
  }

  /**
   * Returns false if the answer is missing. Then the request can be repeated: a machine that has
   * rebooted ignores it.
   */
  const request = async (ctx: StepContext, machine: string): Promise<boolean> => {
    const isOld = `[ "$(cat /proc/sys/kernel/random/boot_id)" = "${before[machine]}" ]`
    const units = getVipManager(ctx.cluster)?.units.join(' ') ?? ''
    const script = `${isOld} || exit 0\n${stopServing({ etcd: true })}${guestScript('steps/reboot.sh', { refused: refusedExit, units })}`
    const response = await ctx.fleet
      .machine(machine)
      .sh(script, { timeoutMs: stopServingMs, allowFailure: true })
      .catch(fallBackTo(undefined))
    if (response?.exit !== refusedExit) return response?.exit === 0

    if (isNode(ctx, machine)) await takePodsAgain(ctx, machine)
    throw problemError(
      'reboot-refused',
      { reason: response.stderr.trim().slice(-300) },
      { machine },
    )
  }

  const reboot: StepWork['run'] = async (ctx, machine) => {
    const report = (done: number, note: string): void =>
      ctx.emit({
        type: 'step.progress',
        step: `reboot/machine/${machine}`,
        machine,
        done,
        total: 3,
        unit: 'parts',
        note,
      })

    let requested = true
    const needsServices =
      isNode(ctx, machine) && (await orAborted(anyHasServiceRules(ctx), ctx.signal))
    let [left, daemonSets] = [[] as string[], [] as string[]]

    if ((await stateOf(ctx, machine)) === 'as-before') {
      report(0, 'other machines take over')
      try {
        if (isNode(ctx, machine)) daemonSets = await readyDaemonSetsOn(ctx, machine)
        left = await handOver(ctx, machine)
      } catch (error) {
        // The machine keeps running, so it accepts pods again. This must work even after the signal
        // has aborted.
        const { signal: _, ...anyway } = ctx
        if (isNode(ctx, machine)) await takePodsAgain(anyway, machine).catch(fallBackTo(undefined))
        throw error
      }

      report(1, 'reboots')
      // The connection may close before the command returns, or before it arrives.
      requested = await request(ctx, machine)
    }

    const isBack = async (): Promise<boolean> => {
      await powerOn?.(machine)
      const state = await stateOf(ctx, machine)
      if (state === 'as-before' && !requested && !ctx.signal?.aborted) {
        requested = await request(ctx, machine)
      }

      return state === 'rebooted'
    }

    report(
      1,
      `waits for its return until ${new Date(Date.now() + bootMs).toISOString().slice(11, 16)} UTC`,
    )
    await wait(ctx, { everyMs: 200, withinMs: bootMs }, isBack, () => {
      throw problemError('machine-not-rebooted', { minutes: bootMs / 60_000 }, { machine })
    })
    ctx.forget(machine)
    ctx.forgetApi()

    if (!isNode(ctx, machine)) return

    report(2, 'starts its programs')
    await wait(
      ctx,
      // If this machine has the only API server, it can take minutes until it answers.
      { everyMs: 300, withinMs: registerMs, passing: () => true },
      () => hasReported(ctx, machine),
      (cause) => {
        throw problemError(
          'node-not-ready-after-reboot',
          { seconds: registerMs / 1000 },
          { machine, cause },
        )
      },
    )

    if (needsServices) await waitForServices(ctx, machine)
    await takePodsAgain(ctx, machine)
    await waitForDaemonSets(ctx, machine, daemonSets)
    await reportDeleted(ctx, machine, left)
  }

  return {
    observe,
    run: (ctx, machine) => reboot(ctx, machine).finally(() => endTurn(ctx, machine)),
  }
}
