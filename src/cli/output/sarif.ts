import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rules } from '../../doctor/analyzers.js'
import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Finding } from '../../doctor/finding.js'
import { packageVersion } from '../../package.js'

/** In a SARIF message, braces are placeholders and brackets can be links. */
const toMessage = (text: string): { text: string } => ({
  text: text.replace(/[{}]/g, '$&$&').replace(/[[\]]/g, '\\$&'),
})

const toArtifactLocation = (file: string): object =>
  isAbsolute(file)
    ? { uri: pathToFileURL(file).href }
    : { uri: file.split('/').map(encodeURIComponent).join('/'), uriBaseId: 'CWD' }

const toResult = ({
  rule,
  severity,
  host,
  at,
  message,
  consequence,
  doubt,
  correction,
}: Finding): object => {
  const location = {
    ...(at && {
      physicalLocation: {
        artifactLocation: toArtifactLocation(at.file),
        region: { startLine: at.line },
      },
    }),
    ...(host && { logicalLocations: [{ name: host }] }),
  }

  return {
    ruleId: rule,
    ruleIndex: rules.findIndex(({ id }) => id === rule),
    level: severity,
    message: toMessage(
      [[message, consequence, doubt ?? []].flat().join(' '), '', ...correction].join('\n'),
    ),
    ...((at || host) && { locations: [location] }),
  }
}

/**
 * Converts a diagnosis to a SARIF 2.1.0 log. A skipped input becomes a notification, and a silenced
 * finding has a suppression.
 */
export const toSarif = (
  { findings, silenced, examined, unexamined, isLive }: Diagnosis,
  cwd: string,
): object => {
  const driver = {
    name: 'quorate doctor',
    version: packageVersion,
    rules: rules.map(({ id, title, explanation }) => ({
      id,
      shortDescription: toMessage(title),
      fullDescription: toMessage(explanation),
    })),
  }

  const invocation = {
    executionSuccessful: isLive === true || examined.length + findings.length > 0,
    toolExecutionNotifications: unexamined.map(({ what, reason, isPartial }) => ({
      level: isPartial ? 'warning' : 'note',
      message: toMessage(`${what}: ${reason}`),
    })),
  }

  const results = [
    ...findings.map(toResult),
    ...silenced.map((finding) => ({ ...toResult(finding), suppressions: [{ kind: 'external' }] })),
  ]
  const originalUriBaseIds = { CWD: { uri: pathToFileURL(`${cwd}/`).href } }

  return {
    version: '2.1.0',
    runs: [{ tool: { driver }, invocations: [invocation], originalUriBaseIds, results }],
  }
}
