import { join } from 'node:path'
import { writeRecordFile } from './history/record-file.js'
import type { DrillReport } from './report/drill-report.js'
import { renderHtmlReport } from './report/html.js'
import { renderJsonReport } from './report/json.js'
import { renderJunitReport } from './report/junit.js'
import { renderMarkdownReport } from './report/markdown.js'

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

  await writeRecordFile(files.html, renderHtmlReport(report))
  await writeRecordFile(files.markdown, renderMarkdownReport(report))
  await writeRecordFile(files.junit, renderJunitReport(report))
  await writeRecordFile(files.json, renderJsonReport(report))

  return files
}
