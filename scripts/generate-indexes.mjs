// Writes the files of src/ that list what other files define: problems, phases, and what each
// feature adds to a layer. It reads the sources as text, because they do not compile while an index
// is out of date.
//   node scripts/generate-indexes.mjs [--check]
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/** @typedef {Record<string, string>} Sources Texts by their path in src/. */

const note = '// Made by scripts/generate-docs. Do not edit.\n'

/**
 * What a layer takes from the features: the exports that match `pattern`, in the file or directory
 * `part` of each.
 */
const layers = [
  {
    index: 'model/settings/of-features.ts',
    part: 'settings',
    pattern: /^export const (\w+Settings) = /gm,
    name: 'featureSettings',
  },
  {
    index: 'config/of-features.ts',
    part: 'config',
    pattern: /^export const (\w+): Rule = /gm,
    name: 'featureRules',
    isList: true,
  },
  {
    index: 'observe/of-features.ts',
    part: 'observe',
    pattern: /^export const (\w+Parts) = /gm,
    name: 'featureParts',
  },
  {
    index: 'check/of-features.ts',
    part: 'check',
    pattern: /^export const (\w+Checks)\b/gm,
    name: 'featureChecks',
    isList: true,
  },
]

/**
 * The export suffix that each feature file needs. Without it, the indexes would silently omit the
 * file.
 */
const requiredExports = { problems: 'Codes', settings: 'Settings', check: 'Checks' }

/** @type {(sources: Sources) => void} */
const requireExports = (sources) => {
  for (const [file, text] of Object.entries(sources)) {
    const suffix = requiredExports[/^features\/[\w-]+\/(\w+)\.ts$/.exec(file)?.[1]]
    if (suffix && !new RegExp(`^export const \\w+${suffix}\\b`, 'm').test(text)) {
      throw new Error(`src/${file} must export NAME${suffix}`)
    }
  }
}

/**
 * @type {(sources: Sources, pathPattern: RegExp, pattern: RegExp) => { file: string, groups: string[] }[]}
 */
const findMatches = (sources, pathPattern, pattern) =>
  Object.keys(sources)
    .filter((file) => pathPattern.test(file))
    .sort()
    .flatMap((file) =>
      [...sources[file].matchAll(pattern)].map(([, ...groups]) => ({ file, groups })),
    )

/** @type {(index: string, file: string) => string} */
const importPath = (index, file) =>
  relative(dirname(index), file)
    .replace(/^(?!\.)/, './')
    .replace(/\.ts$/, '.js')

/** @type {(sources: Sources) => Sources} */
const renderProblemIndexes = (sources) => {
  const pathPattern = /^(model\/codes\/|features\/[\w-]+\/problems[./])/
  const problems = findMatches(sources, pathPattern, /^ {2}'(Q\d+) ([^']*)':/gm)
  const definingFiles = new Map()

  for (const { file, groups } of problems) {
    const key = groups.join(' ')
    if (!/^Q[1-8]\d{3} [a-z0-9-]+$/.test(key)) {
      throw new Error(`src/${file}: '${key}' must have the form 'Q4002 cluster-locked'`)
    }

    for (const codeOrName of groups) {
      if (definingFiles.has(codeOrName)) {
        throw new Error(
          `${codeOrName} is defined twice: in src/${definingFiles.get(codeOrName)} and in src/${file}`,
        )
      }
      definingFiles.set(codeOrName, file)
    }
  }

  const texts = findMatches(sources, pathPattern, /^export const (\w+Codes)(?:: CodeEntries)? = /gm)
  const byCode = problems.map(({ groups }) => groups).sort(([a], [b]) => a.localeCompare(b))
  return {
    'model/problem-codes.ts': `${note}/** The code of each problem, without the texts, which are loaded only when a problem is shown. */
export const problemCodes = {
${byCode.map(([code, name]) => `  '${name}': '${code}',\n`).join('')}} as const

export type ProblemName = keyof typeof problemCodes
`,
    'model/problem-texts.ts':
      note +
      texts
        .map(
          ({ file, groups: [name] }) =>
            `export { ${name} } from '${importPath('model/problem-texts.ts', file)}'\n`,
        )
        .join(''),
  }
}

/** @type {(sources: Sources) => string} */
const renderPhaseIndex = (sources) => {
  const calls = findMatches(sources, /\.ts$/, /\bphase\(\s*'([\w/-]+)'/g)
  const lines = [...new Set(calls.map(({ groups: [id] }) => id))].sort().map((id) => `  '${id}',\n`)
  return `${note}/** The ids in calls of \`phase\`. A dependency on a phase outside of the run counts as met, so a misspelt one must not compile. */
export const phaseIds = [
${lines.join('')}] as const

/** \`NAME/machine\` is the only phase of a maintenance, such as a reboot (maintenance-phases.ts). */
export type PhaseId = (typeof phaseIds)[number] | \`\${string}/machine\`
`
}

/** @type {(sources: Sources, layer: (typeof layers)[number]) => string} */
const renderLayerIndex = (sources, { index, part, pattern, name, isList }) => {
  const matches = findMatches(sources, new RegExp(`^features/[\\w-]+/${part}[./]`), pattern)
  const listNames = (exports) => exports.map(({ groups: [exported] }) => exported)
  const imports = [...new Set(matches.map(({ file }) => file))].map(
    (file) =>
      `import { ${listNames(matches.filter((match) => match.file === file)).join(', ')} } from '${importPath(index, file)}'\n`,
  )

  const value = isList
    ? `[${listNames(matches).join(', ')}].flat()`
    : `{ ${listNames(matches)
        .map((exported) => `...${exported}`)
        .join(', ')} }`

  return `${note}${imports.join('')}\nexport const ${name} = ${value}\n`
}

/**
 * The indexes of these sources. Throws if an export is missing, if the key of a problem is
 * malformed, or if its name or code occurs twice.
 * @type {(sources: Sources) => Sources}
 */
export const indexesOf = (sources) => {
  requireExports(sources)
  return {
    ...renderProblemIndexes(sources),
    'plan/phase-ids.ts': renderPhaseIndex(sources),
    ...Object.fromEntries(layers.map((layer) => [layer.index, renderLayerIndex(sources, layer)])),
  }
}

const src = join(import.meta.dirname, '../src')

/** @type {() => Sources} */
export const readSources = () =>
  Object.fromEntries(
    readdirSync(src, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => [file, readFileSync(join(src, file), 'utf8')]),
  )

if (process.argv[1] === import.meta.filename) {
  const sources = readSources()
  for (const [file, text] of Object.entries(indexesOf(sources))) {
    if (sources[file] === text) continue

    if (process.argv.includes('--check')) {
      console.error(`src/${file} is out of date; run scripts/generate-docs`)
      process.exitCode = 1
    } else {
      writeFileSync(join(src, file), text)
    }
  }
}
