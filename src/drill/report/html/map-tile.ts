// Draws one machine of the topology map (map.ts) as an SVG tile, with a status icon (mark) and
// labels (chips). Sizes are in pixels, and text widths are estimated from character counts.

import type { Role } from '../../../model/cluster.js'
import { drawMarkShape, type Mark } from './marks.js'
import { html, type Markup, px } from './markup.js'

/** A short label on a tile. The `lead` tone marks a role that only one machine has at a time. */
export interface Chip {
  text: string
  tone: Mark | 'lead'
}

/** A machine in the drawing. */
export interface Tile {
  name: string
  zone: string
  roles: readonly Role[]
  mark: Mark
  /** The tooltip. */
  hint: string
  detail: string
  /** If absent, the tile lists the machine's roles instead. */
  chips?: readonly Chip[]
  /** Whether the machine holds the virtual IP. */
  holds?: boolean
  /** Only its name and mark are drawn. */
  small?: boolean
}

export interface Box {
  x: number
  y: number
  width: number
  height: number
}

/** The rows of a zone, from the top. */
export const roleRows = [
  { role: 'balancer', name: 'balancer' },
  { role: 'control-plane', name: 'control plane' },
  { role: 'etcd', name: 'etcd' },
  { role: 'worker', name: 'worker' },
] as const

export const truncateLabel = (text: string, maxLength: number): string =>
  text.length > maxLength ? `${text.slice(0, Math.floor(maxLength) - 1)}…` : text

export const drawMark = (x: number, y: number, mark: Mark, size = 17): Markup =>
  html`<g transform="translate(${px(x)} ${px(y)}) scale(${size / 16})" \
color="var(--${mark === 'plain' ? 'faint' : mark})">${drawMarkShape(mark)}</g>`

/** Estimated character width. The font is unknown, so this allows for a wide 11-pixel font. */
export const letterWidth = 6.3

const chipLineHeight = 23
const chipGap = 4
const star = html`<path d="M8 1l2.1 4.6 5 .6-3.7 3.4 1 5L8 12.1l-4.4 2.5 1-5L.9 6.2l5-.6z" \
fill="var(--card)"/>`

const estimateChipWidth = (text: string, tone: Chip['tone']): number => {
  const narrowLetters = text.match(/[ fiIjlrt/-]/g)?.length ?? 0
  const wideLetters = text.match(/[mw]/g)?.length ?? 0
  const hasIcon = tone !== 'good' && tone !== 'plain'

  return text.length * 6.9 - narrowLetters * 3 + wideLetters * 3.5 + (hasIcon ? 28 : 12)
}

/** Lays out chips from left to right, wrapping to a new line when needed. */
const placeChips = (chips: readonly Chip[], availableWidth: number): (Chip & Box)[] => {
  let x = 0
  let y = 0

  return chips.map((chip) => {
    const text = truncateLabel(chip.text, (availableWidth - 27) / 6.9)
    const width = estimateChipWidth(text, chip.tone)
    if (x > 0 && x + width > availableWidth) {
      x = 0
      y += chipLineHeight
    }
    x += width + chipGap

    return { ...chip, text, x: x - width - chipGap, y, width, height: 19 }
  })
}

export const getTileHeight = (tile: Tile, width: number): number => {
  if (tile.chips === undefined) return 62
  const last = placeChips(tile.chips, width - 24).at(-1)
  return last === undefined ? 48 : 75 + last.y
}

/** The CSS variables for each tone's background and text. */
const chipColours = {
  good: ['rule', 'soft'],
  plain: ['rule', 'soft'],
  lead: ['accent', 'card'],
  bad: ['bad-wash', 'bad'],
  open: ['open-wash', 'open'],
  warn: ['warn-wash', 'warn'],
} as const

const drawChip = ({ text, tone, x, y, width, height }: Chip & Box): Markup => {
  const [background, foreground] = chipColours[tone]
  const icon =
    tone === 'lead'
      ? html`<g transform="translate(${px(x + 6)} ${px(y + 4)}) scale(.7)">${star}</g>`
      : tone !== 'good' && tone !== 'plain' && drawMark(x + 5, y + 3.5, tone, 12)

  return html`<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="5" \
fill="var(--${background})"/>${icon}\
<text x="${px(x + width / 2 + (icon ? 7 : 0))}" y="${px(y + 13.5)}" font-size="11" \
text-anchor="middle" fill="var(--${foreground})">${text}</text>`
}

/** The name without its domain. */
export const getShortTileName = ({ name }: Tile): string => name.replace(/\.[a-z].*/, '')

/** Long names are truncated at the start, because machine names tend to differ at the end. */
const drawSmallTile = (tile: Tile, { x, y, width, height }: Box): Markup => {
  const { name, mark, hint } = tile
  const label = getShortTileName(tile)
  const maxLength = Math.round((width - 25) / letterWidth)
  const isNeutral = mark === 'good' || mark === 'plain'

  return html`<g data-machine="${name}" data-mark="${mark}"><title>${hint}</title>\
<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="5" \
fill="var(--${isNeutral ? 'card' : `${mark}-wash`})" \
stroke="var(--${isNeutral ? 'line' : `${mark}-fill`})"/>${drawMark(x + 5, y + 5.5, mark, 11)}\
<text x="${px(x + 19)}" y="${px(y + 15)}" font-size="11" \
fill="var(--${isNeutral ? 'soft' : mark})">\
${label.length > maxLength ? `…${label.slice(1 - maxLength)}` : label}</text></g>`
}

export const drawTile = (tile: Tile, box: Box): Markup => {
  if (tile.small) return drawSmallTile(tile, box)

  const { name, mark, chips } = tile
  const { x, y, width, height } = box
  const roles = roleRows.filter((kind) => tile.roles.includes(kind.role)).map((kind) => kind.name)

  const content = chips
    ? placeChips(chips, width - 24).map((chip) =>
        drawChip({ ...chip, x: x + 12 + chip.x, y: y + 45 + chip.y }),
      )
    : html`<text x="${px(x + 12)}" y="${px(y + 52)}" font-size="11.5">\
${truncateLabel(roles.join(' + ') || 'host cluster node', 26)}</text>`

  return html`<g data-machine="${name}" data-mark="${mark}"${tile.holds && html` data-holds=""`}>\
<title>${tile.hint}</title>
<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="8" fill="var(--card)" \
stroke="var(--${mark === 'plain' ? 'line' : `${mark}-fill`})" \
stroke-width="1.6" ${mark === 'open' ? html`stroke-dasharray="5 3"` : ''}/>
<text x="${px(x + 12)}" y="${px(y + 21)}" font-size="13.5" font-weight="650">\
${truncateLabel(name, (width - 42) / 8)}</text>${drawMark(x + width - 29, y + 8, mark)}
<text x="${px(x + 12)}" y="${px(y + 37)}" font-size="11" class="soft">\
${truncateLabel(tile.detail, (width - 24) / letterWidth)}</text>
${content}</g>`
}
