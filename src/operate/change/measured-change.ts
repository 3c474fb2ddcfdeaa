import { describeError } from '../../base/reason.js'
import { type MeasureDuringOptions, measureDuring } from '../../drill/probes/measure-during.js'
import { weaknessesOf } from '../../drill/report/application-causes.js'
import type { ApplicationFacts } from '../../drill/report/application-report.js'
import type { ProbeResult } from '../../drill/report/drill-report.js'
import { loadInWords } from '../../drill/report/load.js'
import type { ClientFigures } from '../../model/event.js'
import type { Session } from '../access/session.js'
import type { ProbeOptions } from '../options.js'
import type { Provider } from '../provider/provider.js'
import { measuredCluster } from './measured-cluster.js'

type MeasureOptions = Pick<MeasureDuringOptions, 'away'> & ProbeOptions

const figuresOf = (
  { probe, total, failed, longestMs }: ProbeResult,
  applications: readonly ApplicationFacts[],
): ClientFigures => {
  const facts = failed > 0 ? applications.find(({ url }) => url === probe) : undefined
  const causes = facts ? { causes: weaknessesOf(facts).map(({ says }) => says) } : {}
  return { name: probe, requests: total, failed, longestMs: Math.round(longestMs), ...causes }
}

/**
 * Changes a cluster that serves users while clients measure the effect, and emits the result as an
 * event, even if the change fails. The journal stores it. Throws the errors of `work`, and before
 * it starts those of `measureDuring`.
 */
export const whileMeasuring = async <T>(
  session: Session,
  provider: Provider,
  work: () => Promise<T>,
  { probes, ...options }: MeasureOptions = {},
): Promise<{ result: T; clients: ClientFigures[] }> => {
  provider.prioritiseMeasurement()
  const { emit, signal } = session.ctx
  const settled = (): Promise<PromiseSettledResult<T>[]> => Promise.allSettled([work()])

  const measured = await measureDuring(await measuredCluster(session, provider, probes), settled, {
    ...options,
    emit,
    ...(signal ? { signal } : {}),
  })

  const clients = measured.felt.map((result) => figuresOf(result, measured.applications))
  emit({ type: 'note', level: 'info', text: `measured with ${loadInWords(measured.load)}` })
  emit({
    type: 'clients.measured',
    clients,
    load: measured.load,
    ...(measured.incomplete === undefined ? {} : { incomplete: measured.incomplete }),
  })

  const [outcome] = measured.result
  if (outcome?.status !== 'fulfilled') throw outcome?.reason

  return { result: outcome.value, clients }
}

/**
 * Like `whileMeasuring`, but if clients cannot reach the cluster at the start, the work runs
 * without a measurement. The change may be a repair. A user who names an application wants its
 * measurement, so that is never left out.
 */
export const whileMeasuringIfServing = async <T>(
  session: Session,
  provider: Provider,
  work: () => Promise<T>,
  options: MeasureOptions = {},
): Promise<{ result: T; clients: ClientFigures[] }> => {
  let begun = false

  const begin = (): Promise<T> => {
    begun = true
    return work()
  }

  try {
    return await whileMeasuring(session, provider, begin, options)
  } catch (error) {
    if (begun || options.probes?.length) throw error
    const text = `what clients feel is not measured: ${describeError(error)}`
    session.ctx.emit({ type: 'note', level: 'warning', text })
    return { result: await work(), clients: [] }
  }
}

/** Adds the figures of several changes, one row for each kind of client. */
export const sumOfClients = (all: readonly ClientFigures[]): ClientFigures[] =>
  [...new Set(all.map(({ name }) => name))].map((name) => {
    const same = all.filter((one) => one.name === name)
    const sum = (of: (one: ClientFigures) => number): number =>
      same.reduce((total, one) => total + of(one), 0)

    const longestMs = Math.max(...same.map((one) => one.longestMs))
    const causes = [...new Set(same.flatMap((one) => one.causes ?? []))]
    return {
      name,
      requests: sum((one) => one.requests),
      failed: sum((one) => one.failed),
      longestMs,
      ...(causes.length > 0 ? { causes } : {}),
    }
  })
