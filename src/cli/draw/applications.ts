import { listApplicationResults } from '../../drill/report/application-verdict.js'
import type { DrillReport } from '../../drill/report/drill-report.js'
import { renderVerdictSign } from './fault-verdict.js'
import type { Style } from './topology.js'

/**
 * Renders each probed application of a drill: the faults during which its requests failed and why,
 * then the risks that no fault exposed.
 */
export const renderApplicationResults = (
  { applications = [], faults }: DrillReport,
  style: Style,
): string[] =>
  applications.flatMap((application) => {
    const lines = [
      `${renderVerdictSign(application.verdict, style)} ${style.palette.bold(application.url)} ${application.says}`,
    ]
    if (application.notHit) lines.push(`    To test it, run: ${application.notHit.command}`)

    const results = listApplicationResults(application.url, faults)

    for (const { fault, result } of results) {
      // `must-hold` marks a control experiment, in which no request is expected to fail.
      const isPassOrControl = result.verdict === 'pass' || fault.control === 'must-hold'
      if (result.causes.length === 0 && isPassOrControl) continue

      lines.push(
        `    ${renderVerdictSign(result.verdict, style)} ${fault.id} on ${fault.victim.machines.join(', ')}: ${result.says}`,
      )
      for (const { says: description } of result.causes) lines.push(`        cause: ${description}`)
    }

    const exposedKinds = new Set(
      results.flatMap(({ result }) => result.causes.map(({ kind }) => kind)),
    )
    for (const { kind, says: description } of application.weaknesses) {
      if (!exposedKinds.has(kind)) lines.push(`    risk: ${description}`)
    }

    return lines
  })
