import { describeError } from '../../base/describe-error.js'
import { problemError } from '../../model/problem.js'
import type { DrillReport } from './drill-report.js'

/** Version of the report format that this release writes and reads. */
export const reportVersion = 1

/** The report as JSON with a version, indented by two spaces, with a newline at the end. */
export const renderJsonReport = (report: DrillReport): string =>
  `${JSON.stringify(report, null, 2)}\n`

/**
 * Parses a JSON report. Throws record-damaged if the text is not a report,
 * record-version-unsupported for another version.
 */
export const parseReport = (text: string, file: string): DrillReport => {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw problemError(
      'record-damaged',
      { file, line: 1, reason: describeError(error) },
      { cause: error },
    )
  }

  const { v: version, faults } = (value ?? {}) as { v?: unknown; faults?: unknown }
  if (version !== reportVersion) {
    throw problemError('record-version-unsupported', {
      file,
      found: String(version),
      known: reportVersion,
    })
  }

  if (!Array.isArray(faults)) {
    throw problemError('record-damaged', { file, line: 1, reason: 'it lists no faults' })
  }

  // Up to 0.3.0, clients had no limits of their own.
  return { ...(value as DrillReport), faults: faults.map((fault) => ({ limits: {}, ...fault })) }
}
