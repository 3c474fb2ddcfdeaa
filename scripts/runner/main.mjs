// Runs the stages that the command line names. scripts/test describes its arguments.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { choose } from './choose.mjs'
import { readCommand } from './command.mjs'
import { expectedSkips } from './expected-skips.mjs'
import { openLedger } from './ledger.mjs'
import { endPrograms, runProgram } from './process.mjs'
import { isSlow, testFiles } from './projects.mjs'
import { runStages } from './run-stages.mjs'
import { sets, stages } from './stages.mjs'
import { runStalest } from './stale.mjs'
import { summary } from './summary.mjs'
import { reports, runFiles } from './vitest.mjs'

const totals = `${reports}/totals.json`
const files = testFiles()
const selectStages = (args) => choose(args, { stages, sets, files })
const ledger = openLedger(process.cwd(), files.filter(isSlow))
const isRoot = process.getuid() === 0
const hasFailure = (rows) => rows.some((row) => row.failures.length > 0)

let command

try {
  command = readCommand(process.argv.slice(2), { files, ledger, isRoot })
  if (command.continue && !existsSync(totals)) {
    throw new Error('there is no finished run to continue: leave out --continue')
  }
} catch (error) {
  console.error(error.message)
  process.exit(2)
}

if (command.list || command.printsListing) console.log(command.listing)
if (command.list) process.exit(0)

if (command.release) process.env.QUORATE_TEST_RELEASE = '1'

for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => process.exit(130))
process.on('exit', endPrograms)

mkdirSync(reports, { recursive: true })
if (!command.continue) rmSync(totals, { force: true })

const { begunMs, rows: earlierRows } = command.continue
  ? JSON.parse(readFileSync(totals, 'utf8'))
  : { begunMs: Date.now(), rows: [] }

const context = {
  isCi: Boolean(process.env.CI),
  isRelease: process.env.QUORATE_TEST_RELEASE === '1',
  isRoot,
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
  if (command.chosenAfterPass && !hasFailure(rows)) {
    rows = await runStages(command.chosenAfterPass, context, rows)
  }

  omissions = stages
    .filter(({ name, owns }) => owns && !rows.some((row) => row.name === name))
    .map(({ name }) => name)
}

writeFileSync(totals, JSON.stringify({ begunMs, rows }))

console.log(summary(rows, omissions))
process.exitCode = hasFailure(rows) ? 1 : 0
