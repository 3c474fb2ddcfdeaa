// Decides which playbooks of a repository run with which inventory. Only a command line would say
// that, so each playbook goes with the inventories that are nearest to it.

import { posix } from 'node:path'
import type { SourceFile } from '../analyzer.js'
import { listParentDirectories } from '../find-files.js'
import { limits } from '../limits.js'
import { Inventory } from './inventory.js'
import { findImportedName } from './playbook.js'
import { readInventories } from './read-inventory.js'
import { countSharedDirectories, type Repository } from './repository.js'
import { asList, asMapping } from './yaml.js'

export interface Project {
  inventory: Inventory
  isSample: boolean
  /** Without those that another one imports. */
  playbooks: SourceFile[]
}

const testPattern = /(^|\/)(molecule|tests?|test-infra|\.github)\//
const samplePattern = /sample|example|template|\.dist\b/i
const playPattern = /^[ -]{2,6}(hosts|(ansible\.builtin\.)?import_playbook) *:/m

/** Returns a function that removes the directories that all files share from a path. */
const createPathShortener = (files: readonly SourceFile[]): ((path: string) => string) => {
  const root = listParentDirectories(files[0]?.path ?? '').find((directory) =>
    files.every(({ path }) => path.startsWith(`${directory}/`)),
  )
  return (path) => path.slice(root?.length)
}

/** A playbook is a list, unlike an inventory or an Ingress, which have `hosts` too. */
const isPlaybook = ({ path, text }: SourceFile): boolean =>
  /\.ya?ml$/.test(path) && playPattern.test(text) && !/^\w+:/m.test(text)

const findEntryPlaybooks = (files: readonly SourceFile[], repository: Repository): SourceFile[] => {
  const playbooks = files.filter(isPlaybook)
  const imported = playbooks.flatMap((file) =>
    asList(repository.readYaml(file)).map((play) =>
      repository.find(String(findImportedName(asMapping(play))), [posix.dirname(file.path)]),
    ),
  )

  return playbooks.filter((file) => !imported.includes(file))
}

export const findProjects = (repository: Repository): Project[] => {
  const shorten = createPathShortener(repository.files)
  const files = repository.files.filter(({ path }) => !testPattern.test(shorten(path)))

  const candidates = readInventories(files, repository).map(
    (inventory): Project => ({
      inventory,
      isSample: inventory.paths.some((path) => samplePattern.test(shorten(path))),
      playbooks: [],
    }),
  )
  const real = candidates.filter(({ isSample }) => !isSample)
  const projects = real.length > 0 ? real : candidates

  for (const { inventory } of projects.splice(limits.inventories)) {
    const reason = `doctor reads at most ${limits.inventories} inventories at a time`
    repository.skipped.set(inventory.paths.join(', '), reason)
  }

  const playbooks = findEntryPlaybooks(files, repository)
  if (projects.length === 0) return [{ inventory: new Inventory([]), isSample: false, playbooks }]

  for (const playbook of playbooks) {
    const getNearness = ({ inventory }: Project): number =>
      countSharedDirectories(inventory.paths[0] ?? '', playbook.path)

    const best = Math.max(...projects.map(getNearness))
    for (const project of projects) {
      if (getNearness(project) === best) project.playbooks.push(playbook)
    }
  }

  return projects
}
