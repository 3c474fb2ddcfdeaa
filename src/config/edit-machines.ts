import { isMap, isSeq, parseDocument, type YAMLMap, type YAMLSeq } from 'yaml'
import type { MachineSpec } from '../model/cluster.js'

export type MachineRow = Pick<MachineSpec, 'name' | 'address' | 'ipv6Address' | 'zone' | 'roles'>

const machinesOf = (text: string): { rows: YAMLMap[]; list: YAMLSeq } => {
  const list = parseDocument(text).getIn(['spec', 'machines'], true)
  if (!isSeq(list)) throw new Error('the file has no list spec.machines')
  return { rows: list.items.filter(isMap), list }
}

/** Start and end offset of a node's text, without the white space and comments after it. */
const extent = (text: string, { range }: YAMLMap): [from: number, to: number] => {
  const [from, to] = range ?? [0, 0, 0]
  return [from, from + text.slice(from, to).trimEnd().length]
}

const lineStart = (text: string, offset: number): number => text.lastIndexOf('\n', offset - 1) + 1

const lineEnd = (text: string, offset: number): number => {
  const end = text.indexOf('\n', offset)
  return end < 0 ? text.length : end + 1
}

const rowText = ({ name, address, ipv6Address, zone, roles }: MachineRow): string =>
  `{ name: ${name}, address: ${address}, ${ipv6Address ? `ipv6Address: ${JSON.stringify(ipv6Address)}, ` : ''}${zone === undefined ? '' : `zone: ${zone}, `}roles: [${roles.join(', ')}] }`

/**
 * Adds machines after the last one. Keeps the rest of the file, including comments and formatting.
 */
export const addMachines = (text: string, machines: readonly MachineRow[]): string => {
  const { rows, list } = machinesOf(text)
  const last = rows.at(-1)
  if (!last) throw new Error('the file has no machine')

  const [from, to] = extent(text, last)
  if (list.flow) {
    return `${text.slice(0, to)}${machines.map((machine) => `, ${rowText(machine)}`).join('')}${text.slice(to)}`
  }

  const indent = ' '.repeat(text.lastIndexOf('-', from) - lineStart(text, from))
  const at = lineEnd(text, to)
  const before = text.slice(0, at)
  return `${before}${before.endsWith('\n') ? '' : '\n'}${machines.map((machine) => `${indent}- ${rowText(machine)}\n`).join('')}${text.slice(at)}`
}

/**
 * Removes machines, including comments on the same lines. Keeps comments above them, because they
 * often describe several machines.
 */
export const removeMachines = (text: string, names: readonly string[]): string => {
  const { rows, list } = machinesOf(text)
  const cuts = rows
    .filter((row) => names.includes(String(row.get('name'))))
    .map((row): [number, number] => {
      const [from, to] = extent(text, row)
      if (!list.flow) return [lineStart(text, text.lastIndexOf('-', from)), lineEnd(text, to)]
      const after = /^\s*,\s*/.exec(text.slice(to))?.[0].length ?? 0
      return after > 0 ? [from, to + after] : [text.lastIndexOf(',', from), to]
    })

  return cuts.reduceRight((rest, [from, to]) => rest.slice(0, from) + rest.slice(to), text)
}

const withField = (text: string, name: string, field: string, written: string): string => {
  const row = machinesOf(text).rows.find((candidate) => candidate.get('name') === name)
  const value = row?.get(field, true) as { range?: [number, number, number] } | undefined
  if (!value?.range) throw new Error(`the file has no ${field} of ${name}`)
  return text.slice(0, value.range[0]) + written + text.slice(value.range[1])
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
