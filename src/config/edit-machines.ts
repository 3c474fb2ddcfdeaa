// Edits spec.machines in the text of a cluster file. The YAML parser only supplies offsets, so the
// user's comments and formatting are preserved.

import { isMap, isSeq, parseDocument, type YAMLMap, type YAMLSeq } from 'yaml'
import type { MachineSpec } from '../model/cluster.js'

export type MachineRow = Pick<MachineSpec, 'name' | 'address' | 'ipv6Address' | 'zone' | 'roles'>

const parseMachineList = (text: string): { rows: YAMLMap[]; list: YAMLSeq } => {
  const list = parseDocument(text).getIn(['spec', 'machines'], true)
  if (!isSeq(list)) throw new Error('the file has no list spec.machines')
  return { rows: list.items.filter(isMap), list }
}

/** Start and end offset of a node's text, without the white space and comments after it. */
const getExtent = (text: string, { range }: YAMLMap): [from: number, to: number] => {
  const [from, to] = range ?? [0, 0, 0]
  return [from, from + text.slice(from, to).trimEnd().length]
}

const findLineStart = (text: string, offset: number): number =>
  text.lastIndexOf('\n', offset - 1) + 1

const findLineEnd = (text: string, offset: number): number => {
  const end = text.indexOf('\n', offset)
  return end < 0 ? text.length : end + 1
}

const formatRow = ({ name, address, ipv6Address, zone, roles }: MachineRow): string => {
  const fields = [`name: ${name}`, `address: ${address}`]
  if (ipv6Address) fields.push(`ipv6Address: ${JSON.stringify(ipv6Address)}`)
  if (zone !== undefined) fields.push(`zone: ${zone}`)
  fields.push(`roles: [${roles.join(', ')}]`)

  return `{ ${fields.join(', ')} }`
}

/**
 * Adds machines after the last one. Keeps the rest of the file, including comments and formatting.
 */
export const addMachines = (text: string, machines: readonly MachineRow[]): string => {
  const { rows, list } = parseMachineList(text)
  const last = rows.at(-1)
  if (!last) throw new Error('the file has no machine')

  const [from, to] = getExtent(text, last)
  if (list.flow) {
    const items = machines.map((machine) => `, ${formatRow(machine)}`).join('')
    return text.slice(0, to) + items + text.slice(to)
  }

  const indent = ' '.repeat(text.lastIndexOf('-', from) - findLineStart(text, from))
  const lines = machines.map((machine) => `${indent}- ${formatRow(machine)}\n`).join('')

  const offset = findLineEnd(text, to)
  const head = text.slice(0, offset)
  const newline = head.endsWith('\n') ? '' : '\n'
  return head + newline + lines + text.slice(offset)
}

/**
 * Removes machines, including comments on the same lines. Keeps comments above them, because they
 * often describe several machines.
 */
export const removeMachines = (text: string, names: readonly string[]): string => {
  const { rows, list } = parseMachineList(text)
  const cuts = rows
    .filter((row) => names.includes(String(row.get('name'))))
    .map((row): [number, number] => {
      const [from, to] = getExtent(text, row)
      if (!list.flow) {
        return [findLineStart(text, text.lastIndexOf('-', from)), findLineEnd(text, to)]
      }
      const commaLength = /^\s*,\s*/.exec(text.slice(to))?.[0].length ?? 0
      return commaLength > 0 ? [from, to + commaLength] : [text.lastIndexOf(',', from), to]
    })

  // Cut from the end, so that the earlier offsets stay valid.
  return cuts.reduceRight((rest, [from, to]) => rest.slice(0, from) + rest.slice(to), text)
}

const withField = (text: string, name: string, field: string, newValue: string): string => {
  const row = parseMachineList(text).rows.find((candidate) => candidate.get('name') === name)
  const value = row?.get(field, true) as { range?: [number, number, number] } | undefined
  if (!value?.range) throw new Error(`the file has no ${field} of ${name}`)
  return text.slice(0, value.range[0]) + newValue + text.slice(value.range[1])
}

/** Changes the addresses of one machine. */
export const moveMachine = (
  text: string,
  name: string,
  address: string,
  ipv6Address?: string,
): string =>
  withField(
    ipv6Address ? withField(text, name, 'ipv6Address', JSON.stringify(ipv6Address)) : text,
    name,
    'address',
    address,
  )
