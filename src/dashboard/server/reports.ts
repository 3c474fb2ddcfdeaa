import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError } from '../../base/describe-error.js'
import { discardError } from '../../base/trace.js'
import { parseReport } from '../../drill/report/json.js'
import type { ReportLink } from '../../model/view.js'

const maxReports = 20

/**
 * A report id is the name of a drill's directory, derived from its start time. The pattern rules
 * out path traversal.
 */
const isReportId = (name: string): boolean => /^\w[\w.-]{0,99}$/.test(name)

const ignoreMissingFile = (error: NodeJS.ErrnoException): undefined => {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error
  discardError(error)
}

const readReportLink = async (id: string, file: string): Promise<ReportLink> => {
  const { startedAt, faults, applications = [] } = parseReport(await readFile(file, 'utf8'), file)
  const results = [...faults, ...applications.filter(({ verdict }) => verdict !== 'pass')]
  const countVerdicts = (expected: string): number =>
    results.filter(({ verdict }) => verdict === expected).length

  return {
    id,
    startedAt,
    passed: countVerdicts('pass'),
    failed: countVerdicts('fail'),
    notEvaluated: countVerdicts('not-evaluated'),
  }
}

/**
 * Lists the latest drills that have a report. Reports are large, so each is read only when it has
 * changed. `troubles` names those that cannot be read.
 */
export const createReportLister = (
  directory: string,
): (() => Promise<{ reports: ReportLink[]; troubles: string[] }>) => {
  // Maps a report's id and modification time to its link, or to an error message.
  let cache = new Map<string, ReportLink | string>()
  return async () => {
    const entries = new Map<string, ReportLink | string>()
    const names = (await readdir(directory).catch(ignoreMissingFile)) ?? []
    const newestIds = names.filter(isReportId).sort().reverse()

    for (const id of newestIds) {
      if (entries.size === maxReports) break

      const file = join(directory, id, 'report.json')
      const stats = await stat(file).catch(ignoreMissingFile)
      if (!stats) continue

      const key = `${id} ${stats.mtimeMs}`
      const describeFailure = (error: unknown): string =>
        `the report ${file} cannot be read: ${describeError(error)}`
      const entry = cache.get(key) ?? (await readReportLink(id, file).catch(describeFailure))
      entries.set(key, entry)
    }

    cache = entries
    const linksAndErrors = [...entries.values()]
    return {
      reports: linksAndErrors.filter((entry) => typeof entry !== 'string'),
      troubles: linksAndErrors.filter((entry) => typeof entry === 'string'),
    }
  }
}

/** Reads the HTML version of a report. Returns undefined if it does not exist. */
export const readReportPage = async (directory: string, id: string): Promise<string | undefined> =>
  isReportId(id)
    ? readFile(join(directory, id, 'report.html'), 'utf8').catch(ignoreMissingFile)
    : undefined
