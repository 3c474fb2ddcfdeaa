import { isAbsolute } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Diagnosis } from '../../doctor/examine.js'
import type { Finding } from '../../doctor/finding.js'
import { rules } from '../../doctor/programs.js'
import { packageVersion } from '../../package.js'

/** In a message of SARIF, braces are placeholders and brackets can be links. */
const plain = (text: string): { text: string } => ({
  text: text.replace(/[{}]/g, '$&$&').replace(/[[\]]/g, '\\$&'),
})

const artifactOf = (file: string): object =>
  isAbsolute(file)
    ? { uri: pathToFileURL(file).href }
    : { uri: file.split('/').map(encodeURIComponent).join('/'), uriBaseId: 'CWD' }

const resultOf = ({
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
      physicalLocation: { artifactLocation: artifactOf(at.file), region: { startLine: at.line } },
    }),
    ...(host && { logicalLocations: [{ name: host }] }),
  }

  return {
    ruleId: rule,
    ruleIndex: rules.findIndex(({ id }) => id === rule),
    level: severity,
    message: plain(
      [[message, consequence, doubt ?? []].flat().join(' '), '', ...correction].join('\n'),
    ),
    ...((at || host) && { locations: [location] }),
  }
}

/**
 * A diagnosis as a log of SARIF 2.1.0. What was not examined is a notification, and a silenced
 * finding has a suppression.
 */
export const sarifOf = (
  { findings, silenced, examined, unexamined, isLive }: Diagnosis,
  cwd: string,
): object => {
  const driver = {
    name: 'quorate doctor',
    version: packageVersion,
    rules: rules.map(({ id, title, explanation }) => ({
      id,
      shortDescription: plain(title),
      fullDescription: plain(explanation),
    })),
  }

  const invocation = {
    executionSuccessful: isLive === true || examined.length + findings.length > 0,
    toolExecutionNotifications: unexamined.map(({ what, reason, isPartial }) => ({
      level: isPartial ? 'warning' : 'note',
      message: plain(`${what}: ${reason}`),
    })),
  }

  const results = [
    ...findings.map(resultOf),
    ...silenced.map((one) => ({ ...resultOf(one), suppressions: [{ kind: 'external' }] })),
  ]
  const originalUriBaseIds = { CWD: { uri: pathToFileURL(`${cwd}/`).href } }

  return {
    version: '2.1.0',
    runs: [{ tool: { driver }, invocations: [invocation], originalUriBaseIds, results }],
  }
}
