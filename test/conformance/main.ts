import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { knownVersions } from '../../src/config/versions.js'
import { runProcess } from '../../src/machine/process.js'
import type { Emit } from '../../src/model/event.js'
import { packageFile } from '../../src/package.js'
import { startCluster } from './cluster.js'
import {
  linesOf,
  nameOf,
  page,
  type Result,
  readResults,
  type Summary,
  summarise,
  type Tested,
} from './results.js'
import { prepare, type Suite } from './suite.js'

// Runs Kubernetes' conformance tests. Called by scripts/test conformance [VERSION...]
// [after-upgrade] [hardened] [FOCUS].

/** In the repository, so that another computer continues with the tests that have not passed. */
const saved = packageFile('test/conformance/results')
const resultsOf = (tested: Tested): string => join(saved, `${nameOf(tested)}.jsonl`)
const hour = 3_600_000

const stop = new AbortController()
const { signal } = stop

for (const name of ['SIGINT', 'SIGTERM']) {
  process.on(name, () => stop.abort(new Error('interrupted')))
}

let shownMs = 0

const emit: Emit = (event) => {
  if (event.type === 'note') console.log(event.text)
  if (event.type !== 'step.progress' || performance.now() - shownMs < 20_000) return
  shownMs = performance.now()
  console.log(`${event.note ?? event.step}: ${event.done} of ${event.total} ${event.unit}`)
}

/** Calls `onResult` for each new line of the file until `work` ends. */
const following = async (
  file: string,
  onResult: (result: Result) => void,
  work: () => Promise<unknown>,
): Promise<void> => {
  const before = new Map(readResults(file))

  const look = (): void => {
    for (const [name, result] of readResults(file)) {
      if (JSON.stringify(before.get(name)) !== JSON.stringify(result)) onResult(result)
      before.set(name, result)
    }
  }

  const timer = setInterval(look, 1000)
  await work().finally(() => clearInterval(timer))
  look()
}

/**
 * Runs the tests with these names. ginkgo runs those marked [Serial] one by one, after all others.
 */
const runTests = async (
  suite: Suite,
  tested: Tested,
  names: readonly string[],
): Promise<boolean> => {
  const { dir, program, ginkgo, env, bundle } = suite
  const file = resultsOf(tested)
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
      program,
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

    await following(file, show, work)
  } finally {
    await cluster.remove()
  }

  if (done === 0) console.error(`no test has ended; see ${log}`)
  else if (failed > 0) console.error(`the output of failed tests is in ${log}`)
  return done > 0 && failed === 0
}

/** Saves the results of this version, and writes the page from those of all versions. */
const save = ({ tests }: Suite, tested: Tested): Summary => {
  const results = readResults(resultsOf(tested))
  writeFileSync(resultsOf(tested), linesOf(results))

  const summary = summarise(tested, new Date().toISOString().slice(0, 10), tests, results)
  writeFileSync(join(saved, `${nameOf(tested)}.json`), `${JSON.stringify(summary, undefined, 2)}\n`)

  const all = readdirSync(saved)
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => JSON.parse(readFileSync(join(saved, name), 'utf8')) as Summary)
  writeFileSync(packageFile('docs/reference/conformance.md'), page(all))

  return summary
}

const test = async (tested: Tested, focus: string | undefined): Promise<boolean> => {
  console.log(`== Kubernetes ${nameOf(tested)}`)
  const suite = await prepare(tested.version, emit, signal)
  const results = readResults(resultsOf(tested))
  const pattern = new RegExp(focus ?? '')

  // Without a focus, tests that passed before are not repeated, so that an interrupted run
  // continues.
  const desired = suite.tests.filter(
    (name) => pattern.test(name) && (focus !== undefined || results.get(name)?.state !== 'passed'),
  )
  console.log(
    `${desired.length} of ${suite.tests.length} tests; to repeat those that passed, delete ${resultsOf(tested)}`,
  )
  if (desired.length === 0) return focus === undefined

  try {
    return await runTests(suite, tested, desired)
  } finally {
    const { passed, failed, skipped, notRun, repeated } = save(suite, tested)
    console.log(
      `${passed} passed, ${failed.length} failed, ${skipped.length} skipped, ${notRun} not run, ${repeated.length} ran more than once`,
    )
  }
}

const words = process.argv.slice(2)
const afterUpgrade = words.includes('after-upgrade')
const profile = words.includes('hardened') ? { hardened: true as const } : {}
const named = words.filter((word) => knownVersions.includes(word))
const focus = words.find((word) => !['after-upgrade', 'hardened', ...knownVersions].includes(word))

const tested = (named.length > 0 ? named : knownVersions).flatMap((version): Tested[] => {
  const from = knownVersions[knownVersions.indexOf(version) - 1]
  if (!afterUpgrade) return [{ version, ...profile }]
  return from ? [{ version, from, ...profile }] : []
})

let ok = true

try {
  for (const one of tested) ok = (await test(one, focus)) && ok
} catch (error) {
  ok = false
  console.error(error instanceof Error ? error.message : error)
}

process.exitCode = signal.aborted ? 130 : ok ? 0 : 1
