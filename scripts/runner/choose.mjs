import { normalize } from 'node:path'
import { isIn } from './projects.mjs'

/**
 * Selects the stages for the command line arguments, in running order and each with its `files`. An
 * argument is a set, a stage, a test file or a directory. A stage that is only a dependency has
 * `isNamed: false`. Throws if an argument selects no test.
 */
export const choose = (args, { stages, sets, files }) => {
  const stagesByName = new Map()

  const add = (stage, stageFiles, isNamed) => {
    for (const name of stage.needs ?? []) add(findStage(name), [], false)
    const previous = stagesByName.get(stage.name) ?? { files: [], isNamed: false }
    stagesByName.set(stage.name, {
      ...stage,
      files: [...new Set([...previous.files, ...stageFiles])].sort(),
      isNamed: previous.isNamed || isNamed,
    })
  }

  const findStage = (name) => stages.find((stage) => stage.name === name)

  for (const selector of args.flatMap((arg) => (Object.hasOwn(sets, arg) ? sets[arg] : arg))) {
    const stage = findStage(selector)
    if (stage?.command) {
      add(stage, [], true)
      continue
    }

    const path = normalize(selector).replace(/\/$/, '')
    const matchingFiles = files.filter(stage?.owns ?? ((file) => isIn(file, [path])))
    if (matchingFiles.length === 0) {
      const stageNames = stages.filter(({ neededBy }) => !neededBy).map(({ name }) => name)
      const names = [...Object.keys(sets), ...stageNames].join(', ')
      throw new Error(
        `${selector} selects no test. Name a test file, a directory, or one of: ${names}`,
      )
    }

    for (const candidate of stages) {
      if (candidate.owns && matchingFiles.some(candidate.owns)) {
        add(candidate, matchingFiles.filter(candidate.owns), true)
      }
      if (matchingFiles.some((file) => isIn(file, candidate.neededBy ?? []))) {
        add(candidate, [], false)
      }
    }
  }

  return stages.flatMap(({ name }) => stagesByName.get(name) ?? [])
}
