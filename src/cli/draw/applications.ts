import type { ApplicationResult } from '../../drill/report/application-report.js'
import { resultsOf } from '../../drill/report/application-verdict.js'
import type { DrillReport } from '../../drill/report/drill-report.js'
import type { Style } from './topology.js'

const signOf = (
  { verdict }: Pick<ApplicationResult, 'verdict'>,
  { palette, glyphs }: Style,
): string =>
  verdict === 'pass'
    ? palette.green(glyphs.good)
    : verdict === 'fail'
      ? palette.red(glyphs.bad)
      : palette.yellow(glyphs.unknown)

/**
 * Each application with the faults in which requests failed and their causes, then the risks that
 * no fault has met.
 */
export const applicationLines = (
  { applications = [], faults }: DrillReport,
  style: Style,
): string[] =>
  applications.flatMap((application) => {
    const lines = [
      `${signOf(application, style)} ${style.palette.bold(application.url)} ${application.says}`,
    ]
    const results = resultsOf(application.url, faults)

    for (const { fault, result } of results) {
      if (
        result.causes.length === 0 &&
        (result.verdict === 'pass' || fault.control === 'must-hold')
      ) {
        continue
      }

      lines.push(
        `    ${signOf(result, style)} ${fault.id} on ${fault.victim.machines.join(', ')}: ${result.says}`,
      )
      for (const { says } of result.causes) lines.push(`        cause: ${says}`)
    }

    const met = new Set(results.flatMap(({ result }) => result.causes.map(({ kind }) => kind)))
    for (const { kind, says } of application.weaknesses) {
      if (!met.has(kind)) lines.push(`    risk: ${says}`)
    }
    return lines
  })
