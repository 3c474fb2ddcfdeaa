// Draws the cluster diagram for the terminal: a box per zone, with a cell per machine. A mark
// (marks.ts) is a machine's health level with short notes.

import {
  balancers,
  type Cluster,
  isEndpointNameOnly,
  type MachineSpec,
} from '../../model/cluster.js'
import { getProxyKind } from '../../model/proxy.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import type { Glyphs } from '../glyphs.js'
import { displayWidth, type Palette, padTo, truncateTo } from '../style.js'
import type { Level, Mark, Marks } from './marks.js'

export interface Style {
  glyphs: Glyphs
  palette: Palette
  /** Width in columns. */
  columns: number
}

type MachineKind = 'balancer' | 'control-plane' | 'etcd' | 'worker'
const kinds: readonly MachineKind[] = ['balancer', 'control-plane', 'etcd', 'worker']

const kindNames: Record<MachineKind, string> = {
  balancer: 'balancers',
  'control-plane': 'control planes',
  etcd: 'etcd machines',
  worker: 'workers',
}

const getKind = (machine: MachineSpec): MachineKind => {
  if (machine.roles.includes('control-plane')) return 'control-plane'
  if (machine.roles.includes('etcd')) return 'etcd'
  return machine.roles.includes('balancer') ? 'balancer' : 'worker'
}

const roleNames: Record<MachineKind, string> = {
  balancer: 'balancer',
  'control-plane': 'control plane',
  etcd: 'etcd',
  worker: 'worker',
}

export const renderMarkSign = (
  level: Level,
  { glyphs, palette }: Pick<Style, 'glyphs' | 'palette'>,
): string =>
  ({
    plain: palette.cyan(glyphs.plain),
    good: palette.green(glyphs.good),
    warn: palette.yellow(glyphs.warn),
    bad: palette.red(glyphs.bad),
    unknown: palette.dim(glyphs.unknown),
  })[level]

const getNoteColour = (level: Level, palette: Palette) => {
  if (level === 'bad') return palette.red
  return level === 'warn' ? palette.yellow : palette.cyan
}

/** Renders the cell of one machine: name and address, roles, notes. */
const renderCell = (machine: MachineSpec, mark: Mark, width: number, style: Style): string[] => {
  const { palette } = style
  const roles = kinds.filter((role) => machine.roles.includes(role))
  const lines = [
    `${renderMarkSign(mark.level, style)} ${palette.bold(machine.name)}  ${palette.dim(machine.address)}`,
  ]
  let line = ''

  // Join the roles with " + ", wrapping at the cell width.
  for (const role of roles) {
    const next = line ? `${line} + ${roleNames[role]}` : roleNames[role]
    if (line && next.length > width - 2) {
      lines.push(`  ${line}`)
      line = `+ ${roleNames[role]}`
    } else {
      line = next
    }
  }

  lines.push(`  ${line}`)
  for (const note of mark.notes) lines.push(`  ${getNoteColour(mark.level, palette)(note)}`)
  return lines.map((text) => truncateTo(text, width))
}

const describeHiddenMachines = (
  machines: readonly MachineSpec[],
  kind: MachineKind,
  marks: Marks,
): string => {
  const good = machines.filter(
    (machine) => marks.machines.get(machine.name)?.level === 'good',
  ).length
  const wasObserved = machines.some(
    (machine) => marks.machines.get(machine.name)?.level !== 'plain',
  )

  return `and ${machines.length} more ${kindNames[kind]}${wasObserved ? `, ${good} good` : ''}`
}

const levelsByUrgency: readonly Level[] = ['bad', 'unknown', 'warn', 'good', 'plain']

/** The machines of one kind that a zone shows. The others are only counted. */
const maxPerKind = 4

/** Prefers the machines that need attention, and keeps the order of the cluster file. */
const selectVisibleMachines = (
  machines: readonly MachineSpec[],
  marks: Marks,
): readonly MachineSpec[] => {
  // Never hide just one machine: show it instead of "and 1 more".
  if (machines.length <= maxPerKind + 1) return machines

  const rank = ({ name }: MachineSpec): number =>
    levelsByUrgency.indexOf(marks.machines.get(name)?.level ?? 'unknown')
  const selection = machines.toSorted((a, b) => rank(a) - rank(b)).slice(0, maxPerKind)

  return machines.filter((machine) => selection.includes(machine))
}

/** One zone, with the lines of each machine's cell. */
interface Box {
  title: string
  cells: Map<MachineKind, string[][]>
}

const buildBox = (
  title: string,
  machines: readonly MachineSpec[],
  marks: Marks,
  width: number,
  style: Style,
): Box => {
  const cells = new Map<MachineKind, string[][]>()
  for (const kind of kinds) {
    const machinesOfKind = machines.filter((machine) => getKind(machine) === kind)
    const visibleMachines = selectVisibleMachines(machinesOfKind, marks)
    const kindCells = visibleMachines.map((machine) =>
      renderCell(
        machine,
        marks.machines.get(machine.name) ?? { level: 'unknown', notes: [] },
        width,
        style,
      ),
    )

    if (visibleMachines.length < machinesOfKind.length) {
      const hiddenMachines = machinesOfKind.filter((machine) => !visibleMachines.includes(machine))
      const summary = describeHiddenMachines(hiddenMachines, kind, marks)
      const lines = summary.length > width ? summary.split(/(?<=,) /) : [summary]
      kindCells.push(lines.map((line) => truncateTo(style.palette.dim(line), width)))
    }
    cells.set(kind, kindCells)
  }

  return { title, cells }
}

/** Draws the cells of one row side by side, all with the same height. */
const joinCells = (row: readonly string[][], width: number): string[] => {
  const height = Math.max(...row.map((lines) => lines.length))
  return Array.from({ length: height }, (_, y) =>
    row.map((lines) => padTo(lines[y] ?? '', width)).join('  '),
  )
}

const buildFrame = (
  title: string,
  innerWidth: number,
  style: Style,
): { top: string; bottom: string; side: string } => {
  const { line } = style.glyphs
  const { dim } = style.palette
  const name = title ? ` ${truncateTo(title, innerWidth - 2)} ` : ''

  return {
    top: `${dim(`${line.tl}${line.h}`)}${style.palette.bold(name)}${dim(`${line.h.repeat(Math.max(0, innerWidth + 1 - displayWidth(name)))}${line.tr}`)}`,
    bottom: dim(`${line.bl}${line.h.repeat(innerWidth + 2)}${line.br}`),
    side: dim(line.v),
  }
}

/** Draws boxes side by side, with each kind of machine at the same height in every box. */
const renderBoxRow = (
  boxes: readonly Box[],
  innerWidth: number,
  cellsPerRow: number,
  cellWidth: number,
  style: Style,
): string[] => {
  const frames = boxes.map((box) => buildFrame(box.title, innerWidth, style))
  const lines = [frames.map((frame) => frame.top).join(' ')]
  const usedKinds = kinds.filter((kind) =>
    boxes.some((box) => (box.cells.get(kind)?.length ?? 0) > 0),
  )

  const renderLine = (contents: readonly string[]): string =>
    frames.map(({ side }, i) => `${side} ${padTo(contents[i] ?? '', innerWidth)} ${side}`).join(' ')

  for (const [index, kind] of usedKinds.entries()) {
    // Row by row, so that the second worker of each zone is next to the others.
    const columns = boxes.map((box) =>
      arrangeInRows(box.cells.get(kind) ?? [], cellsPerRow, cellWidth),
    )
    const rows = Math.max(...columns.map((column) => column.length))
    for (let row = 0; row < rows; row++) {
      const height = Math.max(...columns.map((column) => column[row]?.length ?? 0))
      for (let y = 0; y < height; y++) {
        lines.push(renderLine(columns.map((column) => column[row]?.[y] ?? '')))
      }
    }

    if (index < usedKinds.length - 1) lines.push(renderLine([]))
  }

  lines.push(frames.map((frame) => frame.bottom).join(' '))
  return lines
}

const arrangeInRows = (
  cells: readonly string[][],
  cellsPerRow: number,
  width: number,
): string[][] => {
  const rows: string[][] = []
  for (let i = 0; i < cells.length; i += cellsPerRow) {
    rows.push(joinCells(cells.slice(i, i + cellsPerRow), width))
  }
  return rows
}

const centre = (text: string, middle: number): string =>
  `${' '.repeat(Math.max(0, middle - Math.floor(displayWidth(text) / 2)))}${text}`

/**
 * Draws lines from one point above to several points below, to connect the endpoint with the zones.
 */
const renderConnector = (from: number, to: readonly number[], style: Style): string => {
  const { line } = style.glyphs
  const left = Math.min(from, ...to)
  const right = Math.max(from, ...to)

  const chooseGlyph = (x: number): string => {
    if (left === right) return line.v

    const goesDown = to.includes(x)
    if (x === from) {
      if (x === left) return goesDown ? line.left : line.bl
      if (x === right) return goesDown ? line.right : line.br
      return goesDown ? line.cross : line.up
    }

    if (x === left) return line.tl
    if (x === right) return line.tr
    return goesDown ? line.down : line.h
  }

  let text = ' '.repeat(left)
  for (let x = left; x <= right; x++) text += chooseGlyph(x)
  return text
}

const describeEndpoint = (cluster: Cluster): string => {
  const manager = getVipManager(cluster)
  if (manager) return `virtual IP, ${getProxyKind(cluster)} + ${manager.title}`
  if (cluster.balancer === 'external') return 'a balancer of yours'

  return cluster.hosted
    ? `a proxy on every node, API servers in ${cluster.hosted.host.name}`
    : 'a proxy of its own on every node'
}

/** Renders the API endpoint: its address, then what serves it and how it responds. */
const renderEndpoint = (
  cluster: Cluster,
  { level, notes }: Mark,
  columns: number,
  style: Style,
): string[] => {
  const { palette } = style
  const { endpoint } = cluster
  const sign = level === 'plain' ? '' : `${renderMarkSign(level, style)} `
  const note = notes.length > 0 ? `, ${getNoteColour(level, palette)(notes.join(', '))}` : ''
  const address = isEndpointNameOnly(cluster)
    ? 'any API server'
    : `${endpoint.address}:${endpoint.port}`

  return [
    `${sign}${palette.bold(address)}`,
    truncateTo(`${palette.dim(describeEndpoint(cluster))}${note}`, columns),
  ]
}

/**
 * Draws the cluster: the endpoint on top, zones as columns, and in each zone balancers, control
 * planes, etcd and workers at the same height. Zones that do not fit side by side go below.
 * Machines beyond the limit for their kind are counted.
 */
export const drawTopology = (cluster: Cluster, marks: Marks, style: Style): string[] => {
  const zones = [...new Set(cluster.machines.map((machine) => machine.zone ?? ''))].sort()

  // A box needs 26 columns, including the one-column gap to the next box. Its borders and padding
  // take 4 columns, and the cells inside it are 2 columns apart.
  const columns = Math.max(28, Math.min(style.columns, 120))
  const boxesPerRow = Math.max(1, Math.min(zones.length, Math.floor((columns + 1) / 26)))
  const innerWidth = Math.min(40, Math.floor((columns - (boxesPerRow - 1)) / boxesPerRow) - 4)
  const isSingleZone = zones.length === 1
  const cellWidth = isSingleZone ? 26 : innerWidth

  // A single zone has the whole width, so up to three of its machines share a row.
  const fittingCells = Math.floor((columns - 4 + 2) / (cellWidth + 2))
  const cellsPerRow = isSingleZone
    ? Math.max(1, Math.min(3, fittingCells, cluster.machines.length))
    : 1
  const boxWidth = isSingleZone ? cellsPerRow * (cellWidth + 2) - 2 : innerWidth

  const defaultTitle = isSingleZone ? '' : 'no zone'
  const boxes = zones.map((zone) => {
    const machines = cluster.machines.filter((machine) => (machine.zone ?? '') === zone)
    return buildBox(zone ? `zone ${zone}` : defaultTitle, machines, marks, cellWidth, style)
  })

  const boxSpacing = boxWidth + 5
  const topRow = boxes.slice(0, boxesPerRow)
  const getBoxCentre = (index: number) => index * boxSpacing + Math.floor((boxWidth + 4) / 2)
  const middle = Math.floor((topRow.length * boxSpacing - 1) / 2)

  // Connect the endpoint to the zones of the top row in which a machine serves it.
  const endpointMachines =
    balancers(cluster).length > 0
      ? balancers(cluster)
      : cluster.machines.filter((machine) => machine.roles.includes('control-plane'))
  const connectedBoxIndexes = topRow
    .map((_, i) => i)
    .filter((i) => endpointMachines.some((machine) => (machine.zone ?? '') === zones[i]))

  const lines = [
    ...renderEndpoint(cluster, marks.endpoint, columns, style).map((line) => centre(line, middle)),
    style.palette.dim(
      renderConnector(
        middle,
        connectedBoxIndexes.length > 0 ? connectedBoxIndexes.map(getBoxCentre) : [middle],
        style,
      ),
    ),
  ]

  for (let i = 0; i < boxes.length; i += boxesPerRow) {
    lines.push(
      ...renderBoxRow(boxes.slice(i, i + boxesPerRow), boxWidth, cellsPerRow, cellWidth, style),
    )
  }

  return lines.map((line) => line.trimEnd())
}
