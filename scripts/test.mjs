// Runs the stages of `npm test` in sequence and counts passed, failed and skipped tests. Lint and types count as tests.
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { relative, resolve } from 'node:path'

const reports = '.quorate/test'
const minute = 60_000

/**
 * Runs a program. Resolves with its exit status, or 124 if it was killed after `limitMs`. With `later`, its output is printed at the end.
 */
const run = (program, args, limitMs, later = false) =>
  new Promise((resolve) => {
    const child = spawn(program, args, { stdio: ['ignore', ...(later ? ['pipe', 'pipe'] : ['inherit', 'inherit'])] })
    const said = []
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => said.push(chunk))
    let late = false
    const timer = setTimeout(() => {
      late = true
      child.kill('SIGTERM')
      setTimeout(() => child.kill('SIGKILL'), 10_000).unref()
    }, limitMs)
    child.on('error', (error) => {
      clearTimeout(timer)
      console.error(`${program}: ${error.message}`)
      resolve(127)
    })
    child.on(later ? 'close' : 'exit', (code) => {
      clearTimeout(timer)
      process.stdout.write(Buffer.concat(said))
      if (late) console.error(`${program} took longer than ${limitMs / minute} minutes and was ended`)
      resolve(late ? 124 : (code ?? 1))
    })
  })

/** A stage that is a single test: it passes if the program exits with 0. */
const one = (program, args, limitMs, later) => async () => {
  const ok = (await run(program, args, limitMs, later)) === 0
  return { passed: ok ? 1 : 0, failed: ok ? 0 : 1, skipped: 0 }
}

/** Installs a browser for the tests of the report page if possible. Otherwise these tests are skipped with a message. */
const browser = async () => {
  if (process.getuid?.() !== 0 || !existsSync('/usr/bin/apt-get') || existsSync('/usr/bin/chromium')) return
  await run('scripts/install-packages', ['chromium'], 10 * minute)
}

const begun = Date.now()
/** With QUORATE_TEST_MINUTES, a slow computer for continuous integration reports a result before its own time limit. */
const testMinutes = Number(process.env.QUORATE_TEST_MINUTES ?? Number.POSITIVE_INFINITY)
const millisecondsLeft = () => begun + testMinutes * minute - Date.now()

/** Compiles all components, which takes half an hour on a slow computer. If time runs out, the stages that need them are skipped. */
const bundle = async () => {
  const limit = Math.min(60 * minute, Math.max(millisecondsLeft(), minute))
  const exit = await run('node', ['dist/cli/main.js', 'bundle', 'build', '--source', 'modules', '--plain'], limit)
  const late = exit === 124 && Number.isFinite(testMinutes)
  return { passed: exit === 0 ? 1 : 0, failed: exit === 0 || late ? 0 : 1, skipped: late ? 1 : 0, late }
}

/** Tests with real programs find them here. */
const programsOfBundle = async () => {
  const [{ findBundle }, { defaults }] = await Promise.all([import('../dist/bundle/ready.js'), import('../dist/config/defaults.js')])
  const found = await findBundle({ kubernetesVersion: defaults.kubernetesVersion, metallb: false })
  if (!found) return
  process.env.QUORATE_ETCD_BINARY = found.binaries.etcd
  process.env.QUORATE_APISERVER_BINARY = found.binaries['kube-apiserver']
}

const s3ServerModule = 'github.com/versity/versitygw/cmd/versitygw@v1.8.0'

/** Builds a server for the tests of backups in a bucket, once. It takes five minutes of processor time, so `npm test` does without. */
const s3Server = async () => {
  const folder = resolve('.quorate/s3-server')
  process.env.QUORATE_S3_SERVER ??= `${folder}/versitygw`
  if (existsSync(process.env.QUORATE_S3_SERVER)) return
  process.env.GOBIN = folder
  await run('go', ['install', s3ServerModule], 30 * minute)
}

/**
 * Runs the tests of a project once, all or those of `files`. A file that could not be loaded, or a crash of vitest, counts as a failure.
 */
const vitestOnce = async (project, limitMs, files) => {
  const report = `${reports}/${files.length === 1 ? files[0].replaceAll('/', '-') : project}.json`
  rmSync(report, { force: true })
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  const exit = await run('node_modules/.bin/vitest', ['run', '--project', project, ...files, '--passWithNoTests', ...reporters], limitMs)
  const total = { passed: 0, failed: 0, skipped: 0, failures: [], failedFiles: files }
  try {
    const { numPassedTests, numFailedTests, numPendingTests, numTodoTests = 0, testResults } = JSON.parse(readFileSync(report, 'utf8'))
    const failed = testResults
      .filter((file) => file.status === 'failed')
      .map((file) => ({
        name: relative('.', file.name),
        message: file.message,
        tests: file.assertionResults.filter((test) => test.status === 'failed'),
      }))
    const unloaded = failed.filter((file) => file.tests.length === 0)
    total.passed = numPassedTests
    total.failed = numFailedTests + unloaded.length
    total.skipped = numPendingTests + numTodoTests
    total.failedFiles = failed.map((file) => file.name)
    total.failures = [
      ...unloaded.map((file) => `${file.name}\n${file.message}`),
      ...failed.flatMap((file) => file.tests.map((test) => `${file.name} > ${test.fullName}\n${test.failureMessages.join('\n')}`)),
    ]
  } catch {
    total.failed += exit === 0 ? 0 : 1
  }
  if (exit !== 0 && total.failed === 0) total.failed = 1
  return total
}

/** Failures of tests that passed when their file ran once more. */
const unsteady = []

/**
 * A shared computer for continuous integration can stop for a moment, which a test detects as a failure. There, files with failures run once
 * more, when nothing else runs. The first failures are repeated at the end. Elsewhere, the first result counts.
 */
const vitest = async (project, limitMs, ...files) => {
  const first = await vitestOnce(project, limitMs, files)
  if (!process.env.CI || first.failed === 0) return first
  loudly(`THESE TESTS FAILED. THEIR FILES RUN ONCE MORE:\n${first.failures.join('\n')}`)
  const second = await vitestOnce(project, limitMs, first.failedFiles)
  if (second.failed === 0) unsteady.push(...first.failures)
  return { ...second, passed: first.passed + Math.max(0, first.failed - second.failed), skipped: first.skipped }
}

const testFiles = (folder) => {
  try {
    return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.test.ts'))
  } catch {
    return []
  }
}

/** Counts the tests in files of a folder, for those that cannot run here. */
const countTests = (folder, files = testFiles(folder)) =>
  files.reduce((sum, name) => sum + (readFileSync(`${folder}/${name}`, 'utf8').match(/^\s*(it|test)(\.\w+)*\(/gm)?.length ?? 0), 0)

const loudly = (text) => {
  const line = '!'.repeat(100)
  console.error(`\n${line}\n${text}\n${line}\n`)
}

const noLab = () => {
  if (process.platform !== 'linux') return `this is ${process.platform}, and machines are made with Linux`
  if (process.getuid?.() !== 0) return 'making machines needs root'
  return undefined
}

/** Tests on machines that start first in their stage. If time runs out, the others are skipped. */
const important = ['cluster', 'hosts', 'killed', 'undo', 'drill', 'change-machines', 'recover'].map((name) => `${name}.test.ts`)
const rank = (name) => (important.includes(name) ? important.indexOf(name) : important.length)

/** Runs one file after another. With QUORATE_TEST_MINUTES, no file starts later than this many minutes after the first stage. */
const fileByFile = async (project, folder, limitMs) => {
  const left = testFiles(folder).sort((a, b) => rank(a) - rank(b) || a.localeCompare(b))
  const results = []
  while (left.length > 0 && millisecondsLeft() > 0) results.push(await vitest(project, limitMs, `${folder}/${left.shift()}`))
  const sum = (key) => results.reduce((total, one) => total + one[key], 0)
  if (left.length > 0)
    loudly(`THESE TESTS ARE SKIPPED, because ${testMinutes} minutes (QUORATE_TEST_MINUTES) have passed:\n${left.join('\n')}`)
  return {
    passed: sum('passed'),
    failed: sum('failed'),
    skipped: sum('skipped') + countTests(folder, left),
    failures: results.flatMap((one) => one.failures),
  }
}

/** A stage that creates machines. */
const onMachines =
  (project, folder, limitMs = 30 * minute) =>
  async () => {
    const why = noLab()
    if (why === undefined) return fileByFile(project, folder, limitMs)
    const skipped = Math.max(1, countTests(folder))
    loudly(
      `THE TESTS OF ${project.toUpperCase()} ARE SKIPPED: ${why}.\nNothing below says that a cluster comes up or survives a failure. Run npm test as root on Linux.`,
    )
    return { passed: 0, failed: 0, skipped }
  }

/** Only files that a change affects are checked again, which saves most of the time. */
const typeCheck = ['-p', 'tsconfig.json', '--noEmit', '--incremental', '--tsBuildInfoFile', '.quorate/types.tsbuildinfo']

/**
 * The stages in order. One with `beside` runs at the same time as the next. One with `long` runs only if it is named, as in npm run
 * test:all. A named stage also runs those that it needs, which takes a second if their work was done before.
 */
const stages = [
  { name: 'build', run: () => one('scripts/prepare', [], 5 * minute)().finally(() => (chosen.has('unit') ? browser() : undefined)) },
  { name: 'lint', run: one('node_modules/.bin/biome', ['check', '.'], 5 * minute, true), beside: true },
  { name: 'guest', run: one('scripts/check-guest', [], 5 * minute, true), beside: true },
  { name: 'types', run: one('node_modules/.bin/tsc', typeCheck, 5 * minute, true), beside: true },
  { name: 'unit', run: () => vitest('unit', 15 * minute) },
  { name: 'timed', run: () => vitest('timed', 10 * minute) },
  { name: 'package', run: one('scripts/check-package', [], 5 * minute), needs: ['build'] },
  { name: 'bundle', run: bundle, needs: ['build'] },
  { name: 'real', run: async () => programsOfBundle().then(() => vitest('real', 15 * minute)), needs: ['bundle'], folder: 'test/real' },
  { name: 'lab', run: onMachines('lab', 'test/lab'), needs: ['bundle'], folder: 'test/lab' },
  { name: 'changes', run: onMachines('changes', 'test/changes'), needs: ['bundle'], folder: 'test/changes', long: true },
  // Builds a kernel if necessary. Without one, the next stage is skipped.
  { name: 'vm-drill', run: onMachines('vm-drill', 'test/vm-drill', 180 * minute), needs: ['bundle'], folder: 'test/vm-drill', long: true },
  { name: 'vm', run: onMachines('vm', 'test/vm', 90 * minute), needs: ['bundle'], folder: 'test/vm' },
  { name: 'years', run: onMachines('years', 'test/years'), needs: ['bundle'], folder: 'test/years', long: true },
  {
    name: 's3',
    run: () => s3Server().then(one('node_modules/.bin/vitest', ['run', '--project', 'real', 'test/backup/bucket'], 5 * minute)),
    long: true,
  },
]

const wanted = process.argv.slice(2)
const unknown = wanted.filter((name) => !stages.some((stage) => stage.name === name))
if (unknown.length > 0) {
  console.error(`no such stage: ${unknown.join(', ')}; there are: ${stages.map((stage) => stage.name).join(', ')}`)
  process.exit(2)
}
const chosen = new Set()
const choose = (name) => {
  for (const needed of stages.find((stage) => stage.name === name).needs ?? []) choose(needed)
  chosen.add(name)
}
for (const { name, long } of stages) if (wanted.length === 0 ? !long : wanted.includes(name)) choose(name)
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => process.exit(130))

mkdirSync(reports, { recursive: true })
const broken = new Set()
const runStage = async (stage) => {
  const missing = (stage.needs ?? []).filter((name) => broken.has(name))
  const started = Date.now()
  let result
  if (missing.length > 0) {
    loudly(`${stage.name} IS SKIPPED: it needs ${missing.join(' and ')}, which failed or did not end in time.`)
    result = { passed: 0, failed: 0, skipped: stage.folder ? Math.max(1, countTests(stage.folder)) : 1 }
  } else {
    console.log(`\n== ${stage.name}`)
    result = await stage.run()
  }
  if (missing.length > 0 || result.failed > 0 || result.late) broken.add(stage.name)
  return { name: stage.name, ...result, seconds: (Date.now() - started) / 1000 }
}
const rows = []
let together = []
for (const stage of stages.filter(({ name }) => chosen.has(name))) {
  together.push(runStage(stage))
  if (stage.beside) continue
  rows.push(...(await Promise.all(together)))
  together = []
}
rows.push(...(await Promise.all(together)))

/** Repeats the failures at the end, because the output of the stages is long. */
const failures = rows.flatMap((row) => row.failures ?? [])
const total = { passed: 0, failed: 0, skipped: 0 }
for (const row of rows) for (const key of Object.keys(total)) total[key] += row[key]
const list = (title, texts) => {
  if (texts.length > 0) console.log(`\n== ${title}`)
  for (const text of texts) console.log(`\n${text.split('\n').slice(0, 12).join('\n')}`)
}
list('failed at first, passed in a second run', unsteady)
list('failed', failures)
console.log('\n== totals')
for (const row of rows) {
  console.log(
    `${row.name.padEnd(8)} ${String(row.passed).padStart(5)} passed ${String(row.failed).padStart(4)} failed ${String(row.skipped).padStart(4)} skipped ${row.seconds.toFixed(1).padStart(8)} s`,
  )
}
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`)
process.exitCode = total.failed > 0 ? 1 : 0
