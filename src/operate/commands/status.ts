import { describeError } from '../../base/reason.js'
import { notApplicableTo } from '../../check/claims.js'
import { confirmCluster, examineCluster } from '../../check/run-checks.js'
import type { Machine } from '../../machine/machine.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observed } from '../../model/observed.js'
import { setAsideOn } from '../../observe/set-aside.js'
import { logIn } from '../access/log-in.js'
import { withReader } from '../access/target.js'
import { checkRestore } from '../backup/unfinished-restore.js'
import { observing } from '../change/claims-work.js'
import type { CommandOptions } from '../options.js'
import type { SetAsideList } from './set-aside.js'

const setAsideMs = 3000

/**
 * Asks only the machines that have just responded, and briefly, because status is most needed when
 * machines or disks fail.
 */
export const lookForSetAside = async (
  machineOf: (name: string) => Pick<Machine, 'sh'>,
  observed: Observed,
  signal: AbortSignal,
): Promise<Omit<SetAsideList, 'cluster'>> => {
  const unknown: SetAsideList['unknown'] = []

  const query = (name: string) =>
    setAsideOn({
      name,
      sh: (script) => machineOf(name).sh(script, { timeoutMs: setAsideMs, signal }),
    }).catch((error: unknown) => {
      if (signal.aborted) throw error
      unknown.push({ machine: name, reason: describeError(error) })
      return []
    })

  const found = await Promise.all(
    observed.machines.filter(({ reachable }) => reachable).map(({ machine }) => query(machine)),
  )
  return { items: found.flat(), unknown }
}

const advice =
  'quorate only observes this cluster, so repair it with your own tools. If you have changed its machines on purpose, run quorate adopt --observe again'

/** The remedies of problems name commands that an observed cluster refuses. */
const withAdvice = (results: readonly CheckResult[]): CheckResult[] =>
  results.map((result) => (result.verdict === 'False' ? { ...result, notes: [advice] } : result))

/**
 * Observes everything once, each machine at its own address. What could not be observed is absent.
 */
export const status = (
  file: string | undefined,
  { withoutSetAside, ...options }: CommandOptions & { withoutSetAside?: boolean },
): Promise<{
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  notApplicable?: NotApplicable[]
  setAside?: Omit<SetAsideList, 'cluster'>
}> =>
  withReader(file, options, async (session) => {
    await logIn(session, options.signal)
    const { observed, results } = await examineCluster(await observing(session))
    const { cluster } = session
    const seen = { cluster, observed, checks: [...(await checkRestore(session.state)), ...results] }

    // quorate has set nothing aside on machines that it only observes.
    if (cluster.observed) {
      return {
        cluster,
        observed,
        checks: withAdvice(results),
        notApplicable: notApplicableTo(cluster),
      }
    }

    if (withoutSetAside) return seen

    return {
      ...seen,
      setAside: await lookForSetAside(
        (name) => session.fleet.machine(name),
        observed,
        options.signal,
      ),
    }
  })

/**
 * Evaluates every check about the cluster. Checks that do not hold are checked again before they
 * are reported.
 */
export const check = (
  file: string | undefined,
  options: CommandOptions,
): Promise<(CheckResult | NotApplicable)[]> =>
  withReader(file, options, async (session) => {
    await logIn(session, options.signal)
    const { cluster, state } = session
    const results = await confirmCluster(await observing(session))
    return cluster.observed
      ? [...withAdvice(results), ...notApplicableTo(cluster)]
      : [...(await checkRestore(state)), ...results]
  })
