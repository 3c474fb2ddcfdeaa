import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { knownVersions } from '../../src/config/versions.js'
import { runProcess } from '../../src/machine/process.js'
import type { Emit } from '../../src/model/event.js'
import { packageFile } from '../../src/package.js'
import { startCluster } from './cluster.js'
import {
  formatResultLines,
  getResultsName,
  type Result,
  readResults,
  renderConformancePage,
  type Summary,
  summarise,
  type TestedCluster,
} from './results.js'
import { prepare, type Suite } from './suite.js'

// Runs Kubernetes' conformance tests. Called by scripts/test conformance [VERSION...]
// [after-upgrade] [hardened] [FOCUS].

/** In the repository, so that another computer continues with the tests that have not passed. */
const resultsDirectory = packageFile('test/conformance/results')
const getResultsPath = (tested: TestedCluster): string =>
  join(resultsDirectory, `${getResultsName(tested)}.jsonl`)
const hour = 3_600_000

const stop = new AbortController()
const { signal } = stop

for (const name of ['SIGINT', 'SIGTERM']) {
  process.on(name, () => stop.abort(new Error('interrupted')))
}

let lastProgressMs = 0

const emit: Emit = (event) => {
  if (event.type === 'note') console.log(event.text)
  if (event.type !== 'step.progress' || performance.now() - lastProgressMs < 20_000) return
  lastProgressMs = performance.now()
  console.log(`${event.note ?? event.step}: ${event.done} of ${event.total} ${event.unit}`)
}

/** Calls `onResult` for each new line of the file until `work` ends. */
const followResults = async (
  file: string,
  onResult: (result: Result) => void,
  work: () => Promise<unknown>,
): Promise<void> => {
  const before = new Map(readResults(file))

  const poll = (): void => {
    for (const [name, result] of readResults(file)) {
      if (JSON.stringify(before.get(name)) !== JSON.stringify(result)) onResult(result)
      before.set(name, result)
    }
  }

  const timer = setInterval(poll, 1000)
  await work().finally(() => clearInterval(timer))
  poll()
}

/**
 * Runs the tests with these names. ginkgo runs those marked [Serial] one by one, after all others.
 */
const runTests = async (
  suite: Suite,
  tested: TestedCluster,
  names: readonly string[],
): Promise<boolean> => {
  const { dir, binary, ginkgo, env, bundle } = suite
  const file = getResultsPath(tested)
  const log = join(dir, 'ginkgo.log')
  const cluster = await startCluster(suite, tested, signal)
  const escaped = names.map((name) => name.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'))

  const argv = [
    ...[
      ...cluster.inside,
      ...env,
      ginkgo,
      'run',
      '--no-color',
      '--timeout=24h',
      `--procs=${4 * availableParallelism()}`,
    ],
    ...[
      `--focus=(${escaped.join('|')})$`,
      binary,
      '--',
      `--results=${file}`,
      `--kubeconfig=${cluster.kubeconfig}`,
    ],
    ...[
      `--kubectl-path=${bundle.binaries.kubectl}`,
      '--provider=skeleton',
      `--e2e-output-dir=${join(dir, 'tmp')}`,
    ],
  ]

  let [done, failed] = [0, 0]

  const show = ({ state, seconds, name }: Result): void => {
    done++
    if (state !== 'passed' && state !== 'skipped') failed++
    console.log(`${done}/${names.length} ${state} ${seconds.toFixed(0)} s  ${name}`)
  }

  try {
    const work = () =>
      runProcess(['sh', '-c', `exec "$@" >'${log}' 2>&1`, 'sh', ...argv], {
        timeoutMs: 24 * hour,
        signal,
        allowFailure: true,
      })

    await followResults(file, show, work)
  } finally {
    await cluster.remove()
  }

  if (done === 0) console.error(`no test has ended; see ${log}`)
  else if (failed > 0) console.error(`the output of failed tests is in ${log}`)
  return done > 0 && failed === 0
}

/** Saves the results of this version, and writes the page from those of all versions. */
const save = ({ tests }: Suite, tested: TestedCluster): Summary => {
  const results = readResults(getResultsPath(tested))
  writeFileSync(getResultsPath(tested), formatResultLines(results))

  const summary = summarise(tested, new Date().toISOString().slice(0, 10), tests, results)
  writeFileSync(
    join(resultsDirectory, `${getResultsName(tested)}.json`),
    `${JSON.stringify(summary, undefined, 2)}\n`,
  )

  const summaries = readdirSync(resultsDirectory)
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => JSON.parse(readFileSync(join(resultsDirectory, name), 'utf8')) as Summary)
  writeFileSync(packageFile('docs/reference/conformance.md'), renderConformancePage(summaries))

  return summary
}

const test = async (tested: TestedCluster, focus: string | undefined): Promise<boolean> => {
  console.log(`== Kubernetes ${getResultsName(tested)}`)
  const suite = await prepare(tested.version, emit, signal)
  const results = readResults(getResultsPath(tested))
  const pattern = new RegExp(focus ?? '')

  // Without a focus, tests that passed before are not repeated, so that an interrupted run
  // continues.
  const selectedTests = suite.tests.filter(
    (name) => pattern.test(name) && (focus !== undefined || results.get(name)?.state !== 'passed'),
  )
  console.log(
    `${selectedTests.length} of ${suite.tests.length} tests; to repeat those that passed, delete ${getResultsPath(tested)}`,
  )
  if (selectedTests.length === 0) return focus === undefined

  try {
    return await runTests(suite, tested, selectedTests)
  } finally {
    const { passed, failed, skipped, notRun, repeated } = save(suite, tested)
    console.log(
      `${passed} passed, ${failed.length} failed, ${skipped.length} skipped, ${notRun} not run, ${repeated.length} ran more than once`,
    )
  }
}

const args = process.argv.slice(2)
const afterUpgrade = args.includes('after-upgrade')
const profile = args.includes('hardened') ? { hardened: true as const } : {}
const requestedVersions = args.filter((arg) => knownVersions.includes(arg))
const focus = args.find((arg) => !['after-upgrade', 'hardened', ...knownVersions].includes(arg))

const variants = (requestedVersions.length > 0 ? requestedVersions : knownVersions).flatMap(
  (version): TestedCluster[] => {
    const from = knownVersions[knownVersions.indexOf(version) - 1]
    if (!afterUpgrade) return [{ version, ...profile }]
    return from ? [{ version, from, ...profile }] : []
  },
)

let ok = true

try {
  for (const variant of variants) ok = (await test(variant, focus)) && ok
} catch (error) {
  ok = false
  console.error(error instanceof Error ? error.message : error)
}

process.exitCode = signal.aborted ? 130 : ok ? 0 : 1
