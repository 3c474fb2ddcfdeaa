// Runs the stages that the command line names. scripts/test describes its arguments.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { choose } from './choose.mjs'
import { expectedSkips } from './expected-skips.mjs'
import { openLedger } from './ledger.mjs'
import { endPrograms, runProgram } from './process.mjs'
import { isSlow, testFiles } from './projects.mjs'
import { runStages } from './run-stages.mjs'
import { sets, stages } from './stages.mjs'
import { describeEntry, runStalest } from './stale.mjs'
import { summary } from './summary.mjs'
import { reports, runFiles } from './vitest.mjs'

const totals = `${reports}/totals.json`
const files = testFiles()
const selectStages = (args) => choose(args, { stages, sets, files })
const ledger = openLedger(process.cwd(), files.filter(isSlow))

const parseMinutes = (text, label) => {
  const minutes = Number(text ?? Number.POSITIVE_INFINITY)
  if (!(minutes > 0)) throw new Error(`${label} must be a number of minutes, not "${text}"`)
  return minutes
}

const readStale = ([minutes, ...rest], { list }) => {
  if (rest.length > 0) {
    throw new Error('stale chooses the tests itself: scripts/test stale [MINUTES]')
  }

  const stale = {
    minutes: parseMinutes(minutes, 'the word after stale'),
    entries: ledger.stalest(),
  }
  const { obstacle } = ledger.tree()
  if (obstacle && !list) {
    throw new Error(
      `no result would be recorded, because ${obstacle}. Commit, or use another worktree`,
    )
  }

  return stale
}

const readCommand = () => {
  const { values, positionals: args } = parseArgs({
    allowPositionals: true,
    options: { continue: { type: 'boolean' }, list: { type: 'boolean' } },
  })
  const minutes = parseMinutes(process.env.QUORATE_TEST_MINUTES, 'QUORATE_TEST_MINUTES')

  if (values.continue && !existsSync(totals)) {
    throw new Error('there is no finished run to continue: leave out --continue')
  }
  if (args[0] === 'stale') return { ...values, minutes, stale: readStale(args.slice(1), values) }

  return { ...values, minutes, chosen: selectStages(args.length > 0 ? args : ['basic']) }
}

let command

try {
  command = readCommand()
} catch (error) {
  console.error(error.message)
  process.exit(2)
}

if (command.list) {
  for (const entry of command.stale?.entries ?? []) console.log(describeEntry(entry))
  for (const stage of command.chosen ?? []) {
    console.log([stage.name, ...(stage.machines ? stage.files : [])].join('\n  '))
  }
  process.exit(0)
}

for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => process.exit(130))
process.on('exit', endPrograms)

mkdirSync(reports, { recursive: true })
if (!command.continue) rmSync(totals, { force: true })

const { begunMs, rows: earlierRows } = command.continue
  ? JSON.parse(readFileSync(totals, 'utf8'))
  : { begunMs: Date.now(), rows: [] }

const context = {
  isCi: Boolean(process.env.CI),
  isRoot: process.getuid() === 0,
  nowMs: Date.now,
  endMs: begunMs + command.minutes * 60_000,
  say: console.log,
  expectedSkips,
  ledger,
  runProgram,
  runFiles,
}

let rows = earlierRows
let omissions

if (command.stale) {
  const run = async (file) => {
    rows = (await runStages(selectStages([file]), context, rows)).flatMap((row) => row.parts ?? row)
  }

  const omittedFiles = await runStalest(command.stale.entries, {
    minutes: command.stale.minutes,
    nowMs: Date.now,
    run,
  })

  omissions =
    omittedFiles.length > 0
      ? [`${omittedFiles.length} of the ${command.stale.entries.length} files of the ledger`]
      : []
} else {
  rows = await runStages(command.chosen, context, earlierRows)
  omissions = stages
    .filter(({ name, owns }) => owns && !rows.some((row) => row.name === name))
    .map(({ name }) => name)
}

writeFileSync(totals, JSON.stringify({ begunMs, rows }))

console.log(summary(rows, omissions))
process.exitCode = rows.some((row) => row.failures.length > 0) ? 1 : 0
