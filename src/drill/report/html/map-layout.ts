// Calculates the pixel positions in the topology map (map.ts). A tile is a machine's box. A zone
// holds its tiles in one row per role, and a band is a row of zones side by side.

import {
  type Box,
  getShortTileName,
  getTileHeight,
  letterWidth,
  roleRows,
  type Tile,
} from './map-tile.js'

export const zonePadding = 14
const tileWidth = 178
const gap = 12
const smallTile = { height: 22, gap: 4 }

export interface PlacedZone extends Box {
  name: string
  tiles: { tile: Tile; box: Box }[]
  /** Whether the zone has machines in the top row, which the endpoint connects to. */
  serves: boolean
}

/**
 * Nodes that run a hosted control plane have no role in the cluster. They are drawn below the
 * others.
 */
const getRow = (tile: Tile): number => {
  const row = roleRows.findIndex((kind) => tile.roles.includes(kind.role))
  return row < 0 ? roleRows.length : row
}

const countFitting = (availableWidth: number, itemWidth: number, spacing: number): number =>
  Math.max(1, Math.floor((availableWidth + spacing) / (itemWidth + spacing)))

const divideWidth = (availableWidth: number, count: number, spacing: number): number =>
  (availableWidth + spacing) / count - spacing

/** The largest number of full tiles in one row. */
const countWidestRow = (tiles: readonly Tile[]): number =>
  Math.max(
    1,
    ...[...new Set(tiles.map(getRow))].map(
      (row) => tiles.filter((tile) => getRow(tile) === row && !tile.small).length,
    ),
  )

/** Adds tiles of one size to a zone, and returns where the next ones can start. */
const placeTiles = (
  zone: PlacedZone,
  tiles: readonly Tile[],
  top: number,
  columns: number,
  height: number,
  spacing: number,
): number => {
  const width = divideWidth(zone.width - 2 * zonePadding, columns, spacing)
  for (const [i, tile] of tiles.entries()) {
    const x = zone.x + zonePadding + (i % columns) * (width + spacing)
    const y = top + Math.floor(i / columns) * (height + spacing)
    zone.tiles.push({ tile, box: { x, y, width, height } })
  }

  return tiles.length === 0
    ? top
    : top + Math.ceil(tiles.length / columns) * (height + spacing) - spacing + gap
}

/** Lays out a band of zones side by side, aligning machines by role. Returns its bottom edge. */
const placeBand = (band: readonly PlacedZone[], allTiles: readonly Tile[], top: number): number => {
  const nameLengths = allTiles
    .filter((tile) => tile.small)
    .map((tile) => getShortTileName(tile).length)
  const smallWidth = 25 + letterWidth * Math.min(13, Math.max(4, ...nameLengths))

  const tiles = allTiles.filter((tile) => band.some((zone) => zone.name === tile.zone))
  let y = top + 34
  for (const row of [...new Set(tiles.map(getRow))].sort()) {
    const zoneRows = band.map((zone) => {
      const zoneTiles = tiles.filter((tile) => tile.zone === zone.name)
      const availableWidth = zone.width - 2 * zonePadding
      const columns = Math.min(
        countWidestRow(zoneTiles),
        countFitting(availableWidth, tileWidth, gap),
      )
      const fullTiles = zoneTiles.filter((tile) => getRow(tile) === row && !tile.small)
      const smallTiles = zoneTiles.filter((tile) => getRow(tile) === row && tile.small)
      const smallColumns = countFitting(availableWidth, smallWidth, smallTile.gap)
      const heights = fullTiles.map((tile) =>
        getTileHeight(tile, divideWidth(availableWidth, columns, gap)),
      )

      return { zone, columns, smallColumns, fullTiles, smallTiles, heights }
    })

    const height = Math.max(0, ...zoneRows.flatMap((part) => part.heights))
    const bottomEdges = zoneRows.map(({ zone, columns, smallColumns, fullTiles, smallTiles }) => {
      const smallTop = placeTiles(zone, fullTiles, y, columns, height, gap)
      return placeTiles(zone, smallTiles, smallTop, smallColumns, smallTile.height, smallTile.gap)
    })

    y = Math.max(...bottomEdges) + 8
  }

  for (const zone of band) Object.assign(zone, { y: top, height: y - 6 - top })
  return y - 6
}

const getMaxColumns = (zoneCount: number): number => {
  if (zoneCount === 1) return 4
  return zoneCount >= 4 ? 1 : 2
}

/**
 * A column for each zone, from `top` downwards. With a `width`, the zones fill it, and those that
 * do not fit go below the others.
 */
export const placeZones = (tiles: readonly Tile[], top: number, width?: number): PlacedZone[] => {
  const names = [...new Set(tiles.map((tile) => tile.zone))].sort()
  const spacing = width === undefined ? 20 : gap
  const bandCount =
    width === undefined
      ? 1
      : Math.ceil(names.length / countFitting(width, tileWidth + 2 * zonePadding, spacing))
  const zonesPerBand = Math.ceil(names.length / bandCount)
  const maxColumns = getMaxColumns(names.length)
  const topRow = Math.min(...tiles.map(getRow))
  let right = 0

  const zones = names.map((name, i): PlacedZone => {
    const zoneTiles = tiles.filter((tile) => tile.zone === name)
    const columns = Math.min(maxColumns, countWidestRow(zoneTiles))
    const naturalWidth = columns * (tileWidth + gap) - gap + 2 * zonePadding
    const zoneWidth = width === undefined ? naturalWidth : divideWidth(width, zonesPerBand, spacing)
    const x = i % zonesPerBand === 0 ? 0 : right + spacing

    right = x + zoneWidth
    return {
      name,
      x,
      y: 0,
      width: zoneWidth,
      height: 0,
      tiles: [],
      serves: zoneTiles.some((tile) => getRow(tile) === topRow),
    }
  })

  for (let i = 0, y = top; i < zones.length; i += zonesPerBand) {
    y = placeBand(zones.slice(i, i + zonesPerBand), tiles, y) + spacing
  }
  return zones
}
