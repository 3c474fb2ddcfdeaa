import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { isReady } from '../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { readNode } from '../drain/cordon.js'
import { fenceTaint, isFenced, type Released, releaseNode } from '../drain/fence.js'
import { podsOn } from '../drain/pods.js'
import { changeTaint } from '../drain/taints.js'
import { requireOthers } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import { respondsEventually } from '../machine/responds.js'
import { pick } from '../machine/ssh-fleet.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import { renewsLease } from './still-runs.js'

type Context = StepContext & Pick<ApiAccess, 'clock'>

/** The power of lab machines. Hosts have none that quorate could use. */
export interface Power {
  isRunning(machine: string): Promise<boolean>
  powerOff(machine: string): Promise<void>
}

const responseMs = 10_000
const cleanUpMs = 180_000

/**
 * Why the machine must not be fenced: its kubelet reports, or it is a host that answers. Changes
 * nothing. Throws node-not-registered.
 */
export const reasonsAgainstFence = async (
  ctx: Context,
  machine: string,
  power?: Power,
): Promise<Problem[]> => {
  await readNode(ctx, machine)
  if (power && !(await power.isRunning(machine))) return []

  // A host that refuses the login runs, too.
  const responses = power
    ? false
    : respondsEventually(ctx.fleet.machine(machine), responseMs, ctx.clock).catch(fallBackTo(true))
  const [reports, responds] = await Promise.all([renewsLease(ctx, machine), responses])

  const sign = reports
    ? 'its kubelet reports to the API'
    : responds
      ? 'it answers over SSH'
      : undefined

  return sign ? [problem('fenced-machine-runs', { sign }, { machine })] : []
}

/**
 * Turns a lab machine off, and releases the pods and volumes of its node. Throws
 * fenced-machine-runs and fence-not-released.
 */
export const fence = async (ctx: Context, machine: string, power?: Power): Promise<Released> => {
  const [reason] = await reasonsAgainstFence(ctx, machine, power)
  if (reason) throw new ProblemError(reason)

  if (power && (await power.isRunning(machine))) {
    // Its etcd member may still vote.
    if (pick(ctx.cluster.machines, machine).roles.includes('etcd')) {
      await requireOthers(ctx, machine, { returns: false })
    }
    await power.powerOff(machine)
    ctx.forget(machine)
    ctx.forgetApi()
  }

  ctx.emit({
    type: 'note',
    level: 'info',
    text: 'waits until Kubernetes has released its pods and volumes',
    machine,
  })

  return releaseNode(ctx, machine)
}

/**
 * Removes the taint of a fenced machine that has returned, after its kubelet has ended the
 * containers of the released pods. False if the machine is not fenced. Throws
 * fenced-machine-not-back.
 */
export const unfence = async (ctx: Context, machine: string): Promise<boolean> => {
  if (!isFenced(await readNode(ctx, machine))) return false

  let reason = ''

  const isClean = async (): Promise<true | undefined> => {
    const processes = await ctx.fleet
      .machine(machine)
      .sh(guestScript('steps/running-pods.sh', {}), { timeoutMs: responseMs })
      .catch((cause: unknown) => {
        throw problemError(
          'fenced-machine-not-back',
          { reason: 'quorate cannot log in' },
          { machine, cause },
        )
      })

    const known = (await queryApiServer(ctx, (client) => podsOn(client, machine))).map(
      ({ metadata }) => metadata.uid,
    )
    const old = processes.stdout.split('\n').filter((uid) => uid !== '' && !known.includes(uid))
    const ready = isReady(await readNode(ctx, machine))

    reason =
      old.length > 0
        ? `containers of released pods still run (pod UID ${old.join(', ')})`
        : 'its node is not Ready'

    return (ready && old.length === 0) || undefined
  }

  await until(
    { everyMs: 1000, withinMs: cleanUpMs, signal: ctx.signal, clock: ctx.clock },
    isClean,
    () => {
      throw problemError('fenced-machine-not-back', { reason }, { machine })
    },
  )

  await queryApiServer(ctx, (client) => changeTaint(client, machine, fenceTaint, false))
  return true
}
