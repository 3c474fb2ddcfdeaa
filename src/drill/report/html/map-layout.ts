import { type Box, heightOf, kinds, letterWidth, shortName, type Tile } from './map-tile.js'

export const pad = 14
const usual = 178
const gap = 12
const small = { height: 22, gap: 4 }

export interface PlacedZone extends Box {
  name: string
  tiles: { tile: Tile; box: Box }[]
  /** It has machines of the top row, to which the endpoint leads. */
  serves: boolean
}

/**
 * Nodes that run a hosted control plane have no role in the cluster. They are drawn below the
 * others.
 */
const rowOf = (tile: Tile): number => {
  const row = kinds.findIndex((kind) => tile.roles.includes(kind.role))
  return row < 0 ? kinds.length : row
}

const fitting = (room: number, each: number, between: number): number =>
  Math.max(1, Math.floor((room + between) / (each + between)))

const share = (room: number, count: number, between: number): number =>
  (room + between) / count - between

/** The largest number of full tiles in one row. */
const fullest = (tiles: readonly Tile[]): number =>
  Math.max(
    1,
    ...[...new Set(tiles.map(rowOf))].map(
      (row) => tiles.filter((tile) => rowOf(tile) === row && !tile.small).length,
    ),
  )

/** Adds tiles of one size to a zone, and returns where the next ones can start. */
const fill = (
  zone: PlacedZone,
  tiles: readonly Tile[],
  top: number,
  columns: number,
  height: number,
  between: number,
): number => {
  const width = share(zone.width - 2 * pad, columns, between)
  for (const [i, tile] of tiles.entries()) {
    const [x, y] = [
      zone.x + pad + (i % columns) * (width + between),
      top + Math.floor(i / columns) * (height + between),
    ]
    zone.tiles.push({ tile, box: { x, y, width, height } })
  }

  return tiles.length === 0
    ? top
    : top + Math.ceil(tiles.length / columns) * (height + between) - between + gap
}

/** Places zones side by side, with machines of one kind at the same height. */
const placeBand = (band: readonly PlacedZone[], all: readonly Tile[], top: number): number => {
  const smallWidth =
    25 +
    letterWidth *
      Math.min(
        13,
        Math.max(4, ...all.filter((one) => one.small).map((one) => shortName(one).length)),
      )

  const tiles = all.filter((one) => band.some((zone) => zone.name === one.zone))
  let y = top + 34
  for (const row of [...new Set(tiles.map(rowOf))].sort()) {
    const parts = band.map((zone) => {
      const own = tiles.filter((tile) => tile.zone === zone.name)
      const room = zone.width - 2 * pad
      const columns = Math.min(fullest(own), fitting(room, usual, gap))
      const full = own.filter((one) => rowOf(one) === row && !one.small)
      const rest = own.filter((one) => rowOf(one) === row && one.small)

      return {
        zone,
        room,
        columns,
        full,
        rest,
        heights: full.map((one) => heightOf(one, share(room, columns, gap))),
      }
    })

    const height = Math.max(0, ...parts.flatMap((part) => part.heights))
    const ends = parts.map(({ zone, room, columns, full, rest }) =>
      fill(
        zone,
        rest,
        fill(zone, full, y, columns, height, gap),
        fitting(room, smallWidth, small.gap),
        small.height,
        small.gap,
      ),
    )

    y = Math.max(...ends) + 8
  }

  for (const zone of band) Object.assign(zone, { y: top, height: y - 6 - top })
  return y - 6
}

/**
 * A column for each zone, from `top` downwards. With a `width`, the zones fill it, and those that
 * do not fit go below the others.
 */
export const placeZones = (tiles: readonly Tile[], top: number, width?: number): PlacedZone[] => {
  const names = [...new Set(tiles.map((tile) => tile.zone))].sort()
  const between = width === undefined ? 20 : gap
  const bands =
    width === undefined ? 1 : Math.ceil(names.length / fitting(width, usual + 2 * pad, between))
  const beside = Math.ceil(names.length / bands)
  const across = names.length >= 4 ? 1 : names.length === 1 ? 4 : 2
  const first = Math.min(...tiles.map(rowOf))
  let right = 0

  const zones = names.map((name, i): PlacedZone => {
    const own = tiles.filter((tile) => tile.zone === name)
    const wide =
      width === undefined
        ? Math.min(across, fullest(own)) * (usual + gap) - gap + 2 * pad
        : share(width, beside, between)
    const x = i % beside === 0 ? 0 : right + between

    right = x + wide
    return {
      name,
      x,
      y: 0,
      width: wide,
      height: 0,
      tiles: [],
      serves: own.some((one) => rowOf(one) === first),
    }
  })

  for (let i = 0, y = top; i < zones.length; i += beside) {
    y = placeBand(zones.slice(i, i + beside), tiles, y) + between
  }
  return zones
}
