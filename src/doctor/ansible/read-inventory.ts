// Finds and parses the static inventories of a repository, in INI or YAML format.

import { posix } from 'node:path'
import { groupBy } from '../../base/group-by.js'
import type { SourceFile } from '../analyzer.js'
import { splitArguments } from '../formats/command-line.js'
import { getSourceLines } from '../formats/setting.js'
import type { Mapping, Value } from '../jinja/values.js'
import { InputLimitError } from '../limits.js'
import { Inventory } from './inventory.js'
import type { Repository } from './repository.js'
import { asMapping, findInvalidYamlLine, findLineRange, parseAnsibleYaml } from './yaml.js'

/** A value in an INI file is a literal of Python if it looks like one. */
const parseIniValue = (text: string): Value => {
  const isLiteral = /^(True|False|\d+|\[.*\]|\{\s*['"].*\})$/.test(text)
  if (isLiteral) return parseAnsibleYaml(text) ?? text

  return /^(["'])(.*)\1\s*(#.*)?$/.exec(text)?.[2] ?? text
}

const parseAssignment = (text: string): [string, Value] | undefined => {
  const [, name, value = ''] = /^([\w.-]+)\s*=\s*(.*)$/.exec(text) ?? []
  return name ? [name, parseIniValue(value)] : undefined
}

/** Returns false if the file is not an inventory. */
const addIniFile = (inventory: Inventory, file: SourceFile): boolean => {
  let group = 'ungrouped'
  let section: string | undefined

  for (const [index, rawText] of getSourceLines(file).entries()) {
    const text = rawText.trim()
    if (/^([#;]|$)/.test(text)) continue

    const header = /^\[([\w.-]+)(?::(vars|children))?\]\s*(#.*)?$/.exec(text)
    const line = index + 1
    const value = text.replace(/\s#.*/, '').replace(/<[^<>]*>/g, (gap) => gap.replaceAll(' ', '_'))
    const [name = '', ...rest] = splitArguments({ value, file, line }).map((word) => word.value)

    if (header) {
      group = header[1] ?? ''
      section = header[2]
      inventory.addGroup(group)
    } else if (section === 'vars') {
      const assignment = parseAssignment(text)
      if (!assignment) return false
      inventory.addGroup(group).variables.set(...assignment)
    } else if (section === 'children') {
      inventory.addGroup(group).children.add(name)
    } else {
      const assignments = rest.map(parseAssignment).filter((entry) => entry !== undefined)
      if (!/^[\w.:<>[\]-]+$/.test(name) || assignments.length < rest.length) return false
      inventory.addHosts(name, group, new Map(assignments), { file: file.path, line })
    }
  }

  return true
}

const addYamlGroups = (inventory: Inventory, groups: Mapping, path: string): void => {
  for (const [name, value] of groups) {
    const group = inventory.addGroup(name)
    const definition = asMapping(value)
    for (const entry of asMapping(definition.get('vars'))) group.variables.set(...entry)

    const hosts = asMapping(definition.get('hosts'))
    for (const [host, variables] of hosts) {
      const line = findLineRange(hosts, host)?.first ?? 1
      inventory.addHosts(host, name, asMapping(variables), { file: path, line })
    }

    const children = asMapping(definition.get('children'))
    for (const child of children.keys()) group.children.add(child)
    addYamlGroups(inventory, children, path)
  }
}

const isGroupDefinition = (value: Value): boolean =>
  value === null ||
  (value instanceof Map && [...value.keys()].every((key) => /^(hosts|children|vars)$/.test(key)))

const isYaml = ({ text }: SourceFile): boolean => /^[ \t]+(hosts|children):/m.test(text)

const addFile = (inventory: Inventory, file: SourceFile): boolean => {
  if (!isYaml(file)) return addIniFile(inventory, file)

  const groups = asMapping(parseAnsibleYaml(file.text))
  if (![...groups.values()].every(isGroupDefinition)) return false

  addYamlGroups(inventory, groups, file.path)
  return true
}

export const mayBeInventory = ({ path, text }: SourceFile): boolean =>
  !/(^|\/)(group_vars|host_vars|roles|templates)\/|\.(md|j2|tf|\w*tm?pl|sh|py|bak|old)$/.test(
    path,
  ) &&
  (/invent|hosts|\.ini$|(^|\/)(prod\w*|staging)$/i.test(path) || /\bansible_\w*host/.test(text)) &&
  /^(\[[\w.-]+\]|[ \t]+(hosts|children):)/m.test(text)

const isNamedInventory = ({ path }: SourceFile): boolean =>
  /(^|\/)(hosts|inventory)[^/]*$|(^|\/)inventor(y|ies)\//.test(path)

/** Other files, such as Ingresses and the settings of any program, can look like inventories. */
const isSurelyInventory = (file: SourceFile): boolean =>
  isNamedInventory(file) && /\bansible_\w*host\b/.test(file.text)

/** Undefined if the files are not an inventory with hosts. */
const parseInventory = (
  files: readonly SourceFile[],
  repository: Repository,
): Inventory | undefined => {
  const inventory = new Inventory(files.map(({ path }) => path))
  try {
    for (const file of files.filter(isNamedInventory).filter(isYaml)) {
      const line = findInvalidYamlLine(file.text)
      if (line)
        return void repository.dropInventory(
          [file.path],
          `line ${line} is not valid YAML for Ansible`,
        )
    }

    const isValid = files.every((file) => addFile(inventory, file))
    if (!isValid && files.some(isSurelyInventory)) {
      repository.dropInventory(inventory.paths, 'doctor cannot read it as an inventory')
    }

    return isValid && inventory.hosts.size > 0 ? inventory : undefined
  } catch (error) {
    if (!(error instanceof InputLimitError)) throw error
    return void repository.dropInventory(inventory.paths, error.message)
  }
}

/** Files of one directory are parts of one inventory, unless they fill the same group. */
const areParts = (inventories: readonly Inventory[]): boolean => {
  const filledGroups = inventories.flatMap(({ groups }) =>
    [...groups].flatMap(([name, { hosts }]) => (hosts.size > 0 ? name : [])),
  )
  return new Set(filledGroups).size === filledGroups.length
}

export const readInventories = (
  files: readonly SourceFile[],
  repository: Repository,
): Inventory[] => {
  const parsed = files.filter(mayBeInventory).flatMap((file) => {
    const inventory = parseInventory([file], repository)
    return inventory ? { file, inventory } : []
  })

  return [...groupBy(parsed, ({ file }) => posix.dirname(file.path)).values()].flatMap(
    (entries) => {
      const inventories = entries.map(({ inventory }) => inventory)
      if (entries.length === 1 || !areParts(inventories)) return inventories

      const parts = entries.map(({ file }) => file)
      return parseInventory(parts, repository) ?? []
    },
  )
}
