import { join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'
import type { DrillReport } from './report/drill-report.js'
import { renderHtmlReport } from './report/html.js'
import { renderJsonReport } from './report/json.js'
import { renderJunitReport } from './report/junit.js'
import { renderMarkdownReport } from './report/markdown.js'

/** Writes a file atomically, even if the power fails. */
const writeText = async (path: string, text: string): Promise<void> => {
  try {
    await replaceFile(path, text)
  } catch (error) {
    throw problemError(
      'record-not-written',
      { file: path, reason: describeError(error) },
      { cause: error },
    )
  }
}

export interface ReportFiles {
  html: string
  markdown: string
  junit: string
  json: string
}

/**
 * Writes report.html, report.md, junit.xml and report.json to a run directory. Throws
 * record-not-written.
 */
export const writeReports = async (
  directory: string,
  report: DrillReport,
): Promise<ReportFiles> => {
  const files: ReportFiles = {
    html: join(directory, 'report.html'),
    markdown: join(directory, 'report.md'),
    junit: join(directory, 'junit.xml'),
    json: join(directory, 'report.json'),
  }

  await writeText(files.html, renderHtmlReport(report))
  await writeText(files.markdown, renderMarkdownReport(report))
  await writeText(files.junit, renderJunitReport(report))
  await writeText(files.json, renderJsonReport(report))

  return files
}
