// Reads the command line of scripts/test, which describes its arguments.
import { parseArgs } from 'node:util'
import { describeAffected, selectAffected } from './affected.mjs'
import { listChangedFiles } from './changes.mjs'
import { choose } from './choose.mjs'
import { readImports } from './imports.mjs'
import { sets, stages } from './stages.mjs'
import { describeEntry } from './stale.mjs'

/**
 * @typedef {object} Clone
 * @property {string[]} files All test files.
 * @property {ReturnType<import('./ledger.mjs').openLedger>} ledger
 * @property {boolean} isRoot
 */

const parseMinutes = (text, label) => {
  const minutes = Number(text ?? Number.POSITIVE_INFINITY)
  if (!(minutes > 0)) throw new Error(`${label} must be a number of minutes, not "${text}"`)
  return minutes
}

const readStale = ([minutes, ...rest], { ledger }, { list }) => {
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

  return { stale, listing: stale.entries.map(describeEntry).join('\n') }
}

const readAffected = ([commit = 'HEAD', ...rest], { files, ledger, isRoot }) => {
  if (rest.length > 0) {
    throw new Error('affected chooses the tests itself: scripts/test affected [COMMIT]')
  }

  const changed = listChangedFiles(process.cwd(), commit)
  const entries = ledger.read()
  const getSeconds = (file) => entries[file]?.seconds

  const listImporters = readImports(process.cwd())
  const selection = selectAffected(changed, { files, listImporters, getSeconds })
  if (!selection) {
    throw new Error(
      `nothing has changed since ${commit}. To test the last commit, run: scripts/test affected HEAD~1`,
    )
  }

  const chosen = choose(selection.quick, { stages, sets, files })
  const listing = describeAffected(chosen, selection.slow, getSeconds)

  if (!isRoot) {
    return {
      chosen: chosen.filter(({ name }) => ['build', ...sets.basic].includes(name)),
      listing: `${listing}\nWithout root, only lint, types and unit run.`,
      printsListing: true,
    }
  }

  const chosenAfterPass = choose([...selection.slow.keys()], { stages, sets, files })
  return { chosen, chosenAfterPass, listing, printsListing: true }
}

const readNamed = (args, { files }) => {
  const chosen = choose(args.length > 0 ? args : ['basic'], { stages, sets, files })
  const describeStage = ({ name, machines, alone, files }) =>
    [name, ...(machines || alone ? files : [])].join('\n  ')

  return { chosen, listing: chosen.map(describeStage).join('\n') }
}

/**
 * Returns the flags, the time limit in `minutes`, the `listing` for --list, and what to run: either
 * `stale`, or the `chosen` stages, and perhaps those `chosenAfterPass`. Throws for bad arguments.
 * @param {string[]} argv
 * @param {Clone} clone
 */
export const readCommand = (argv, clone) => {
  const flag = { type: 'boolean' }
  const { values, positionals: args } = parseArgs({
    args: argv,
    allowPositionals: true,
    options: { continue: flag, list: flag, release: flag },
  })
  const minutes = parseMinutes(process.env.QUORATE_TEST_MINUTES, 'QUORATE_TEST_MINUTES')

  const [first, ...rest] = args
  if (first === 'stale') return { ...values, minutes, ...readStale(rest, clone, values) }
  if (first === 'affected') return { ...values, minutes, ...readAffected(rest, clone) }

  return { ...values, minutes, ...readNamed(args, clone) }
}
