import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError } from '../../base/reason.js'
import { discardError } from '../../base/trace.js'
import { parseReport } from '../../drill/report/json.js'
import type { ReportLink } from '../../model/view.js'

const mostReports = 20

/**
 * A drill names its directory after its start. No such name leads out of the directory of the
 * drills.
 */
const isId = (name: string): boolean => /^\w[\w.-]{0,99}$/.test(name)

const unlessMissing = (error: NodeJS.ErrnoException): undefined => {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error
  discardError(error)
}

const linkOf = async (id: string, file: string): Promise<ReportLink> => {
  const { startedAt, faults, applications = [] } = parseReport(await readFile(file, 'utf8'), file)
  const evaluated = [...faults, ...applications.filter(({ verdict }) => verdict !== 'pass')]
  const counted = (desired: string): number =>
    evaluated.filter(({ verdict }) => verdict === desired).length

  return {
    id,
    startedAt,
    passed: counted('pass'),
    failed: counted('fail'),
    notEvaluated: counted('not-evaluated'),
  }
}

/**
 * Lists the latest drills that have a report. Reports are large, so each is read only when it has
 * changed. `troubles` names those that cannot be read.
 */
export const reportLister = (
  directory: string,
): (() => Promise<{ reports: ReportLink[]; troubles: string[] }>) => {
  let known = new Map<string, ReportLink | string>()
  return async () => {
    const found = new Map<string, ReportLink | string>()
    for (const id of ((await readdir(directory).catch(unlessMissing)) ?? [])
      .filter(isId)
      .sort()
      .reverse()) {
      if (found.size === mostReports) break

      const file = join(directory, id, 'report.json')
      const written = await stat(file).catch(unlessMissing)
      if (!written) continue

      const key = `${id} ${written.mtimeMs}`
      found.set(
        key,
        known.get(key) ??
          (await linkOf(id, file).catch(
            (error) => `the report ${file} cannot be read: ${describeError(error)}`,
          )),
      )
    }

    known = found
    const all = [...found.values()]
    return {
      reports: all.filter((one) => typeof one !== 'string'),
      troubles: all.filter((one) => typeof one === 'string'),
    }
  }
}

/** The page of a report. Undefined if there is none. */
export const readReportPage = async (directory: string, id: string): Promise<string | undefined> =>
  isId(id) ? readFile(join(directory, id, 'report.html'), 'utf8').catch(unlessMissing) : undefined
