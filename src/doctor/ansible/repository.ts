// The files of an Ansible repository. It looks only among those given to doctor, never on the disk.

import { posix } from 'node:path'
import { getOrCreate } from '../../base/get-or-create.js'
import { groupBy } from '../../base/group-by.js'
import type { SourceFile } from '../analyzer.js'
import { listParentDirectories } from '../find-files.js'
import type { Mapping, Value } from '../jinja/values.js'
import { InputLimitError } from '../limits.js'
import { asList, asMapping, findLineRange, type LineRange, parseAnsibleYaml } from './yaml.js'

interface LiteralBlock {
  file: SourceFile
  text: Value
  range: LineRange
}

const yamlExtensions = ['', '.yml', '.yaml', '.json']

export const countSharedDirectories = (a: string, b: string): number => {
  const directories = new Set(listParentDirectories(a))
  return listParentDirectories(b).filter((directory) => directories.has(directory)).length
}

/** The directory of the role that has this file, if the path looks like that. */
export const findRoleDirectory = (path: string): string | undefined => {
  const part = listParentDirectories(path).find((directory) =>
    /(^|\/)(tasks|templates|files|defaults|meta)$/.test(directory),
  )
  return part && posix.dirname(part)
}

export class Repository {
  /** Why a file or a role could not be read, by its name. */
  readonly skipped = new Map<string, string>()
  /** The names in `skipped` of inventories whose hosts doctor could not examine. */
  readonly droppedInventories = new Set<string>()
  /** The files of all inventories, also of those that are left out. */
  readonly inventoryPaths = new Set<string>()
  /** The directories of the roles that a play has reached. */
  readonly usedRoles = new Set<string>()
  /** True if a play has a role whose name only a run shows. */
  mayUseAnyRole = false
  /** True if a playbook goes on in a file that could not be read, and that can be anywhere. */
  mayUseAnyFile = false
  private readonly byPath: ReadonlyMap<string, SourceFile>
  private readonly byDirectory: ReadonlyMap<string, SourceFile[]>
  private readonly roleDirectories: string[]
  private readonly documents = new Map<SourceFile, Value>()
  private readonly literalBlocks = new Map<string, LiteralBlock[]>()

  constructor(readonly files: readonly SourceFile[]) {
    this.byPath = new Map(files.map((file) => [file.path, file]))
    this.byDirectory = groupBy(files, ({ path }) => posix.dirname(path))
    this.roleDirectories = [...new Set(files.flatMap(({ path }) => findRoleDirectory(path) ?? []))]
  }

  /** The paths of the files that were read as playbooks, tasks or variables. */
  get readPaths(): string[] {
    return [...this.documents].flatMap(([{ path }, value]) => (value === undefined ? [] : path))
  }

  dropInventory(paths: readonly string[], reason: string): void {
    const name = paths.join(', ')
    this.skipped.set(name, reason)
    this.droppedInventories.add(name)
    for (const path of paths) this.inventoryPaths.add(path)
  }

  /** A name that was built from `playbook_dir` or `role_path` is already a whole path. */
  find(name: string, directories: readonly string[]): SourceFile | undefined {
    const paths = [...directories.map((directory) => posix.join(directory, name)), name]
    return paths.map((path) => this.byPath.get(posix.normalize(path))).find(Boolean)
  }

  /** Finds `NAME`, `NAME.yml` and so on, or the files of the directory `NAME`. */
  findYamlFiles(...segments: string[]): SourceFile[] {
    const path = posix.join(...segments)
    const inDirectory = this.byDirectory.get(path)
    if (inDirectory) {
      return inDirectory.filter((file) => yamlExtensions.includes(posix.extname(file.path)))
    }

    return yamlExtensions
      .flatMap((extension) => this.byPath.get(path + extension) ?? [])
      .slice(0, 1)
  }

  /** The nearest role of that name stands in for `roles_path`, which the environment can set. */
  findRole(name: string, playbook: string): string | undefined {
    const directory = posix.dirname(playbook)
    const exact = [posix.join(directory, 'roles', name), posix.join(directory, name)]
    const suffixes = [`/${posix.normalize(name)}`, `/roles/${name.replace(/^\w+\.\w+\./, '')}`]

    const [nearest] = this.roleDirectories
      .filter((role) => suffixes.some((suffix) => `/${role}`.endsWith(suffix)))
      .sort((a, b) => countSharedDirectories(b, playbook) - countSharedDirectories(a, playbook))

    return exact.find((role) => this.roleDirectories.includes(role)) ?? nearest
  }

  /** Undefined if the file cannot be read, which `skipped` then explains. */
  readYaml(file: SourceFile): Value {
    if (!this.documents.has(file)) this.addDocument(file, this.parse(file))
    return this.documents.get(file)
  }

  readVariables(...segments: string[]): Mapping[] {
    return this.findYamlFiles(...segments).map((file) => asMapping(this.readYaml(file)))
  }

  /** The blocks of text that plays and files of variables assign to a variable. */
  findLiteralBlocks(variable: string): readonly LiteralBlock[] {
    return this.literalBlocks.get(variable) ?? []
  }

  private addDocument(file: SourceFile, document: Value): void {
    this.documents.set(file, document)

    const scopes = [document, ...asList(document).map((play) => asMapping(play).get('vars'))]
    for (const variables of scopes.map(asMapping)) {
      for (const [name, text] of variables) {
        const range = findLineRange(variables, name)
        if (!range?.keepsLines) continue

        getOrCreate(this.literalBlocks, name, () => []).push({ file, text, range })
      }
    }
  }

  private parse({ path, text }: SourceFile): Value {
    if (text.startsWith('$ANSIBLE_VAULT')) {
      return void this.skipped.set(path, 'it is encrypted, so its variables are unknown')
    }

    try {
      const value = parseAnsibleYaml(text)
      if (value === undefined) this.skipped.set(path, 'doctor cannot read it as YAML')
      return value
    } catch (error) {
      if (!(error instanceof InputLimitError)) throw error
      return void this.skipped.set(path, error.message)
    }
  }
}
