import { existsSync } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../../base/trace.js'
import { Slots } from '../../machine/slots.js'
import { errorText } from '../../model/error-text.js'
import { contextOf, emptyObserved } from '../../observe/cluster-facts.js'
import { lookAt, type Part, type Sight } from '../../observe/parts.js'
import { logIn } from '../access/log-in.js'
import { currentAccess, type Session } from '../access/session.js'
import { checkRestore } from '../backup/unfinished-restore.js'
import { observing } from '../change/claims-work.js'
import { lookForSetAside } from '../commands/status.js'
import { drillsOf } from '../state/state.js'
import { watchedParts } from './checks.js'
import { findDrift, isChanging } from './drift.js'
import { intervalsMs, learn, seenAt, type WatchedPart } from './facts.js'
import type { Knowledge } from './knowledge.js'
import type { Job } from './schedule.js'

const minuteMs = 60_000
const hourMs = 60 * minuteMs
/** All rare looks at once would make the frequent ones late on a small computer. */
const rareAtOnce = 3

export interface JobContext {
  session: Session
  knowledge: Knowledge
  signal: AbortSignal
  /** Whether a check that needs this part does not hold. */
  isDoubted(part: Part): boolean
  /** `isFirst`: nothing was known about it before, so what was seen is no change. */
  learned(isFirst: boolean): void
}

/** A job whose failure is shown as a trouble until it succeeds. */
const guarded = (
  { knowledge, signal, learned }: JobContext,
  what: string,
  everyMs: () => number,
  work: () => Promise<unknown>,
): Job => ({
  everyMs,
  run: async () => {
    const trouble = await work().then(() => undefined, errorText)
    if (signal.aborted) return

    if (trouble === undefined) knowledge.troubles.delete(what)
    else knowledge.troubles.set(what, `cannot ${what}: ${trouble}`)
    learned(false)
  },
})

/**
 * One job for each part that a check needs. Throws cluster-not-built if this computer has no keys.
 */
export const partJobs = async ({
  session,
  knowledge,
  signal,
  isDoubted,
  learned,
}: JobContext): Promise<Job[]> => {
  const { connections } = await currentAccess(session)
  const quick = contextOf({ ...(await observing(session)), signal }, connections)

  // A first look also opens connections. One late response would leave a rare check wrong for long.
  const patient = { ...quick, deadlineMs: quick.deadlineMs + 3000 }
  const loggedIn = logIn(session, session.ctx.signal)
  const rare = new Slots(rareAtOnce)

  const look = async (part: WatchedPart, isFirst: boolean): Promise<Sight> => {
    // After a failure, the state of the machines must not wait behind other looks.
    const isRare = intervalsMs[part] > minuteMs && part !== 'machines'
    if (isRare || part === 'machines' || part === 'balancers') await loggedIn
    return isRare
      ? rare.use(() => lookAt(part, patient), signal)
      : lookAt(part, isFirst ? patient : quick)
  }

  return watchedParts(session.cluster).map((part) => {
    let looks = 0
    return {
      everyMs: () =>
        isDoubted(part) && intervalsMs[part] > 2 * minuteMs
          ? intervalsMs[part] / 5
          : intervalsMs[part],
      run: async () => {
        // Throws only if the signal has aborted.
        const sight = await look(part, looks++ === 0).catch(fallBackTo(undefined))
        if (!sight || signal.aborted) return

        const known = knowledge.facts[part]
        knowledge.facts[part] = learn(known, part, sight, Date.now())
        learned(known === undefined)
      },
    }
  })
}

/** The end of the last drill that has a report. */
const lastDrillMs = async ({ cluster, state }: Session): Promise<number | undefined> => {
  const directory = drillsOf(cluster.name, state.place)
  const reports = (existsSync(directory) ? await readdir(directory) : []).map((run) =>
    join(directory, run, 'report.json'),
  )
  const last = reports.sort().findLast((path) => existsSync(path))

  return last === undefined ? undefined : Math.round((await stat(last)).mtimeMs)
}

export const recordsJob = (context: JobContext): Job =>
  guarded(
    context,
    'read the state directory',
    () => minuteMs,
    async () => {
      const { session, knowledge } = context
      knowledge.restore = await checkRestore(session.state)
      knowledge.drill = { lastMs: await lastDrillMs(session) }
    },
  )

/**
 * Compares the cluster with its file, and looks for what is set aside. A plan costs as much as
 * minutes of watching, and hashes etcd. So it is made once an hour, or every ten minutes while
 * there is drift, and only while machines, etcd and API servers work and nothing changes them.
 */
export const driftJob = (
  context: JobContext,
  file: string | undefined,
  withDrift: boolean,
): Job => {
  const { session, knowledge, signal } = context
  let nextMs = 0

  /** Drift that made a check fail may have ended with the failure. */
  let doubted: Part[] = []
  const isRepaired = (): boolean => doubted.length > 0 && !doubted.some(context.isDoubted)

  const compare = async (): Promise<void> => {
    const machines = knowledge.facts.machines?.last?.sight.machines ?? []
    const isQuiet = machines.length > 0 && machines.every(({ reachable }) => reachable)
    const isWeak = context.isDoubted('etcd') || context.isDoubted('api-servers')
    if (!isQuiet || isWeak || (await isChanging(session.cluster.name, session.state))) return

    nextMs = performance.now() + 10 * minuteMs
    doubted = []

    const observed = { ...emptyObserved(session.cluster.name), machines }
    knowledge.setAside = (
      await lookForSetAside((name) => session.fleet.machine(name), observed, signal)
    ).items

    const found =
      withDrift && !knowledge.troubles.has('file')
        ? await findDrift(file, session.state, signal)
        : undefined

    // A change that has begun meanwhile was seen half done.
    if (signal.aborted || (await isChanging(session.cluster.name, session.state))) return

    knowledge.drift = found && { ...found, ...seenAt(Date.now(), hourMs) }
    if (!withDrift || found?.steps === 0) nextMs = performance.now() + hourMs
    else doubted = watchedParts(session.cluster).filter(context.isDoubted)
  }

  const job = guarded(context, 'compare the cluster with its file', () => 10_000, compare)
  return {
    ...job,
    run: async () => (performance.now() < nextMs && !isRepaired() ? undefined : job.run()),
  }
}
