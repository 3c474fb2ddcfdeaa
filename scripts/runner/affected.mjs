// scripts/test affected: which tests a change needs.
import { dirname } from 'node:path'
import { ledgerFile } from './ledger.mjs'
import { isIn, isSlow, onMachines, projectOf } from './projects.mjs'
import { slowTestsByDirectory } from './slow-tests-by-directory.mjs'

/**
 * @typedef {object} Clone
 * @property {string[]} files All test files.
 * @property {(modules: string[]) => string[]} listImporters
 * @property {(file: string) => number | undefined} getSeconds The time of a slow file.
 */

/**
 * `quick` has stages and files. `slow` has the reasons for each slow file.
 * @typedef {{ quick: string[], slow: Map<string, string[]> }} Selection
 */

/** Tests that start the compiled quorate import this file, and not the code that they run. */
const compileHelper = 'test/support/compile.ts'

const isModule = (path) => /^(src|test)\/.*\.tsx?$/.test(path)
const isProduct = (path) => isIn(path, ['src', 'guest', 'bundle']) && !path.endsWith('.md')
const isUnit = (file) => ['unit', 'timed'].includes(projectOf(file))

/** The tests directly in test/ read the whole source. */
const isTreeTest = (file) => dirname(file) === 'test'

/** The row of the table that a file of the product belongs to. */
const findRow = (path) =>
  Object.hasOwn(slowTestsByDirectory, path) ? path : findRow(dirname(path))

/** The directory with the tests of a source file: test/drain, or test/features/addons. */
const getTestDirectory = (path) => {
  const [, ...parts] = dirname(path).split('/')
  const depth = ['features', 'operate'].includes(parts[0]) ? 2 : 1
  return ['test', ...parts.slice(0, depth)].join('/')
}

/** @type {(changed: string[], clone: Clone) => string[]} */
const selectQuickTests = (changed, { files, listImporters }) => {
  const sources = changed.filter((path) => isIn(path, ['src']))
  const helpers = changed.filter((path) => isIn(path, ['test']))
  const directories = sources.filter((path) => dirname(path) !== 'src').map(getTestDirectory)

  const sourceImporters = listImporters(sources.length > 0 ? [...sources, compileHelper] : [])
  const helperImporters = listImporters(helpers)

  // No import shows which tests read a script, a page or a fixture.
  const hasOtherFiles = !changed.every(isModule)
  const hasGuestFiles = changed.some((path) => isIn(path, ['guest']))

  const isNeeded = (file) => {
    if (helperImporters.includes(file)) return true

    const isNear = isIn(file, directories)
    const isImporter = sourceImporters.includes(file)
    if (isUnit(file)) return hasOtherFiles || isNear || isImporter || isTreeTest(file)
    if (hasGuestFiles && projectOf(file).startsWith('system')) return true

    // Most tests with real components import most of the source, and together they take long.
    return isNear && isImporter
  }

  const neededFiles = files.filter((file) => !isSlow(file) && isNeeded(file))
  return ['lint', 'types', ...(hasGuestFiles ? ['guest'] : []), ...neededFiles]
}

/** @type {(changed: string[], clone: Clone) => Map<string, string[]>} */
const selectSlowTests = (changed, { files, listImporters, getSeconds }) => {
  const reasonsByFile = new Map()
  const add = (file, reason) =>
    reasonsByFile.set(file, [...(reasonsByFile.get(file) ?? []), reason])

  for (const row of new Set(changed.filter(isProduct).map(findRow))) {
    for (const name of slowTestsByDirectory[row]) add(onMachines(name), row)
  }

  for (const file of files.filter((file) => isSlow(file) && changed.includes(file))) {
    add(file, 'changed')
  }

  const getCost = (file) => getSeconds(file) ?? Number.MAX_SAFE_INTEGER
  const helpers = changed.filter((path) => isIn(path, ['test']) && !files.includes(path))
  for (const helper of helpers) {
    const importers = listImporters([helper]).filter(isSlow)
    if (importers.length === 0 || importers.some((file) => reasonsByFile.has(file))) continue

    const [cheapest] = importers.sort((a, b) => getCost(a) - getCost(b))
    add(cheapest, helper)
  }

  return reasonsByFile
}

/**
 * Selects the tests for these changed files. Returns nothing if no test depends on them.
 * @type {(changedFiles: string[], clone: Clone) => Selection | undefined}
 */
export const selectAffected = (changedFiles, clone) => {
  const changed = changedFiles.filter((path) => path !== ledgerFile)
  if (changed.length === 0) return undefined

  return {
    quick: selectQuickTests(changed, clone),
    slow: selectSlowTests(changed, clone),
  }
}

/**
 * The table that is printed before the tests run.
 * @type {(quickStages: { name: string, files: string[], isNamed: boolean }[], slow: Selection['slow'], getSeconds: Clone['getSeconds']) => string}
 */
export const describeAffected = (quickStages, slow, getSeconds) => {
  const describeStage = ({ name, files }) => {
    if (name === 'unit') return `unit: ${files.length} files`
    return [name, ...files].join('\n  ')
  }

  const slowFiles = [...slow.keys()].sort()
  const width = Math.max(0, ...slowFiles.map((file) => file.length))
  const describeFile = (file) => {
    const seconds = String(getSeconds(file) ?? '?').padStart(4)
    return `  ${file.padEnd(width)} ${seconds} s  ${slow.get(file).join(', ')}`
  }

  const totalSeconds = slowFiles.reduce((total, file) => total + (getSeconds(file) ?? 0), 0)
  const slowHeading =
    slowFiles.length > 0
      ? `if these pass, ${Math.ceil(totalSeconds / 60)} min of slow tests, by ${ledgerFile}:`
      : 'no slow tests'

  return [
    ...quickStages.filter(({ isNamed }) => isNamed).map(describeStage),
    slowHeading,
    ...slowFiles.map(describeFile),
  ].join('\n')
}
