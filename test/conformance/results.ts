import { existsSync, readFileSync } from 'node:fs'

/** Result of one test, as suite/main.go writes it. */
export interface Result {
  name: string
  state: 'passed' | 'skipped' | 'failed' | 'panicked' | 'timedout' | 'aborted'
  seconds: number
  reason?: string
  /**
   * How often the test has run, with this run. Null in results from before attempts were counted.
   */
  attempts?: number | null
}

/** The cluster's Kubernetes version, and the version `from` which it was upgraded. */
export interface TestedCluster {
  version: string
  from?: string
  /** The cluster has `security.profile: hardened`. */
  hardened?: true
}

/** Name of the files with the results. */
export const getResultsName = ({ version, from, hardened }: TestedCluster): string =>
  `${version}${from ? `-from-${from}` : ''}${hardened ? '-hardened' : ''}`

/** Results of one cluster. The page in docs/ is generated from these files. */
export interface Summary extends TestedCluster {
  /** Day of the last result, for example 2026-12-17. */
  date: string
  passed: number
  failed: { name: string; reason: string }[]
  skipped: { name: string; reason: string }[]
  /** Number of tests without a result. */
  notRun: number
  /** Tests that ran more than once. */
  repeated: { name: string; attempts: number }[]
  /** Number of tests whose attempts are not known. */
  uncounted: number
}

/**
 * Reads the last result of each test, and counts its attempts. A line that a killed process did not
 * complete does not count.
 */
export const readResults = (file: string): Map<string, Result> => {
  const results = new Map<string, Result>()
  if (!existsSync(file)) return results

  for (const line of readFileSync(file, 'utf8').split('\n')) {
    try {
      const result = JSON.parse(line) as Result
      const previous = results.get(result.name)
      const attemptCount = previous?.attempts === null ? null : (previous?.attempts ?? 0) + 1
      results.set(result.name, {
        ...result,
        attempts: result.attempts === undefined ? attemptCount : result.attempts,
      })
    } catch {
      // The file ends with an empty line.
    }
  }

  return results
}

/**
 * One line for each test, in the order of their names, so that a further run changes only the lines
 * of its tests.
 */
export const formatResultLines = (results: ReadonlyMap<string, Result>): string =>
  [...results.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((result) => {
      const { name, state, seconds, attempts } = result
      return `${JSON.stringify({ name, state, seconds: Math.round(seconds), attempts, ...(state === 'passed' ? {} : { reason: getFailureReason(result) }) })}\n`
    })
    .join('')

/**
 * The first line of a failure names its cause. It can contain random names of objects, but no
 * secrets.
 */
const getFailureReason = ({ reason = '' }: Result): string =>
  (reason.split('\n').find((line) => line.trim() !== '') ?? '').trim().slice(0, 200)

export const summarise = (
  tested: TestedCluster,
  date: string,
  tests: readonly string[],
  results: ReadonlyMap<string, Result>,
): Summary => {
  const testResults = tests.flatMap((name) => results.get(name) ?? [])
  const list = (matches: (result: Result) => boolean) =>
    testResults
      .filter(matches)
      .map((result) => ({ name: result.name, reason: getFailureReason(result) }))

  return {
    ...tested,
    date,
    passed: testResults.filter(({ state }) => state === 'passed').length,
    failed: list(({ state }) => state !== 'passed' && state !== 'skipped'),
    skipped: list(({ state }) => state === 'skipped'),
    notRun: tests.length - testResults.length,
    repeated: testResults.flatMap(({ name, attempts }) =>
      attempts && attempts > 1 ? [{ name, attempts }] : [],
    ),
    uncounted: testResults.filter(({ attempts }) => attempts === null).length,
  }
}

const escapeCell = (text: string): string =>
  text.replaceAll('|', '\\|').replaceAll('<', '&lt;').replaceAll('`', "'")

const renderTable = (title: string, rows: Summary['failed'], column = 'Reason'): string[] =>
  rows.length === 0
    ? []
    : [
        [
          `| ${title} | ${column} |`,
          '| --- | --- |',
          ...rows.map((row) => `| ${escapeCell(row.name)} | ${escapeCell(row.reason)} |`),
        ].join('\n'),
      ]

const renderSection = (summary: Summary): string => {
  const { version, from, hardened, date, passed, failed, skipped, notRun, repeated, uncounted } =
    summary
  const total = passed + failed.length + skipped.length + notRun
  const counts = `${date}: ${passed} of ${total} tests passed, ${failed.length} failed, ${skipped.length} were skipped, ${notRun} were not run.`

  return [
    `## Kubernetes ${version}${from ? `, after an upgrade from ${from}` : ''}${hardened ? ', with the hardened profile' : ''}`,
    `${counts} [Result of each test](../../test/conformance/results/${getResultsName(summary)}.jsonl).`,
    ...(uncounted > 0
      ? [
          `The attempts of ${uncounted} tests were not recorded, so some of them may have passed only when they ran again.`,
        ]
      : []),
    ...renderTable('Failed', failed),
    ...renderTable(
      'Ran more than once',
      repeated.map(({ name, attempts }) => ({ name, reason: String(attempts) })),
      'Attempts',
    ),
    ...renderTable('Skipped', skipped),
  ].join('\n\n')
}

/** Text of docs/reference/conformance.md. */
export const renderConformancePage = (summaries: readonly Summary[]): string =>
  `${[
    '# Conformance tests',
    '<!-- Made by scripts/test conformance. Do not edit. -->',
    `The [conformance tests](https://github.com/kubernetes/community/blob/master/contributors/devel/sig-architecture/conformance-tests.md) of Kubernetes ran on the
default cluster of \`quorate up\`: three control planes, two balancers, two workers. The machines have no connection to other networks. The test images are made
of Debian packages and Go modules, so these results are not a certification.`,
    'To repeat them, run `scripts/test conformance`. It needs root, 15 to 30 minutes to compile the tests, and about an hour to run them.',
    ...summaries.map(renderSection),
  ].join('\n\n')}\n`
