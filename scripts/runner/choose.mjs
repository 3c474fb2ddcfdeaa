import { normalize } from 'node:path'

/**
 * The stages for the words of a command line, in their order and each with its `files`. A word is a
 * set, a stage, a test file or a directory. A stage that only others need has `isNamed: false`.
 * Throws if a word selects no test.
 */
export const choose = (words, { stages, sets, files }) => {
  const chosen = new Map()

  const add = (stage, some, isNamed) => {
    for (const name of stage.needs ?? []) add(named(name), [], false)
    const before = chosen.get(stage.name) ?? { files: [], isNamed: false }
    chosen.set(stage.name, {
      ...stage,
      files: [...new Set([...before.files, ...some])].sort(),
      isNamed: before.isNamed || isNamed,
    })
  }

  const named = (name) => stages.find((stage) => stage.name === name)

  for (const word of words.flatMap((one) => (Object.hasOwn(sets, one) ? sets[one] : one))) {
    const stage = named(word)
    if (stage?.command) {
      add(stage, [], true)
      continue
    }

    const path = normalize(word).replace(/\/$/, '')
    const found = files.filter(
      stage?.owns ?? ((file) => file === path || file.startsWith(`${path}/`)),
    )
    if (found.length === 0) {
      const names = [...Object.keys(sets), ...stages.map(({ name }) => name)].join(', ')
      throw new Error(`${word} selects no test. Name a test file, a directory, or one of: ${names}`)
    }

    for (const one of stages) {
      if (one.owns && found.some(one.owns)) add(one, found.filter(one.owns), true)
    }
  }

  return stages.flatMap(({ name }) => chosen.get(name) ?? [])
}
