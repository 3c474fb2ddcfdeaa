import type { Role } from '../../../model/cluster.js'
import { type Mark, shape } from './marks.js'
import { html, type Markup, px } from './markup.js'

/** A short fact about a machine. `lead` is a duty that only one machine has at a time. */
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
  /** Shown when the pointer rests on it. */
  hint: string
  detail: string
  /** Without them, the tile names its roles. */
  chips?: readonly Chip[]
  /** It has the virtual IP. */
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
export const kinds = [
  { role: 'balancer', name: 'balancer' },
  { role: 'control-plane', name: 'control plane' },
  { role: 'etcd', name: 'etcd' },
  { role: 'worker', name: 'worker' },
] as const

export const cut = (text: string, most: number): string =>
  text.length > most ? `${text.slice(0, Math.floor(most) - 1)}…` : text

export const seal = (x: number, y: number, mark: Mark, size = 17): Markup =>
  html`<g transform="translate(${px(x)} ${px(y)}) scale(${size / 16})" color="var(--${mark === 'plain' ? 'faint' : mark})">${shape(mark)}</g>`

/** The font is not known, so this allows for a wide one of 11 pixels. */
export const letterWidth = 6.3

const chipLine = 23
const star = html`<path d="M8 1l2.1 4.6 5 .6-3.7 3.4 1 5L8 12.1l-4.4 2.5 1-5L.9 6.2l5-.6z" fill="var(--card)"/>`

const placeChips = (chips: readonly Chip[], room: number): (Chip & Box)[] => {
  let [x, y] = [0, 0]
  return chips.map((chip) => {
    const text = cut(chip.text, (room - 27) / 6.9)
    const narrow = text.match(/[ fiIjlrt/-]/g)?.length ?? 0
    const wide = text.match(/[mw]/g)?.length ?? 0

    const width =
      text.length * 6.9 -
      narrow * 3 +
      wide * 3.5 +
      (chip.tone === 'good' || chip.tone === 'plain' ? 12 : 28)
    if (x > 0 && x + width > room) [x, y] = [0, y + chipLine]
    x += width + 4

    return { ...chip, text, x: x - width - 4, y, width, height: 19 }
  })
}

export const heightOf = (tile: Tile, width: number): number => {
  if (tile.chips === undefined) return 62
  const last = placeChips(tile.chips, width - 24).at(-1)
  return last === undefined ? 48 : 75 + last.y
}

const chipColours = {
  good: ['rule', 'soft'],
  plain: ['rule', 'soft'],
  lead: ['accent', 'card'],
  bad: ['bad-wash', 'bad'],
  open: ['open-wash', 'open'],
  warn: ['warn-wash', 'warn'],
} as const

const drawChip = ({ text, tone, x, y, width, height }: Chip & Box): Markup => {
  const [ground, ink] = chipColours[tone]
  const sign =
    tone === 'lead'
      ? html`<g transform="translate(${px(x + 6)} ${px(y + 4)}) scale(.7)">${star}</g>`
      : tone !== 'good' && tone !== 'plain' && seal(x + 5, y + 3.5, tone, 12)

  return html`<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="5" fill="var(--${ground})"/>${sign}<text x="${px(x + width / 2 + (sign ? 7 : 0))}" y="${px(y + 13.5)}" font-size="11" text-anchor="middle" fill="var(--${ink})">${text}</text>`
}

/** The name without its domain. */
export const shortName = ({ name }: Tile): string => name.replace(/\.[a-z].*/, '')

/** Names of many machines differ at their end. */
const smallTile = (tile: Tile, { x, y, width, height }: Box): Markup => {
  const { name, mark, hint } = tile
  const short = shortName(tile)
  const most = Math.round((width - 25) / letterWidth)
  const calm = mark === 'good' || mark === 'plain'

  return html`<g data-machine="${name}" data-mark="${mark}"><title>${hint}</title><rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="5" fill="var(--${calm ? 'card' : `${mark}-wash`})" stroke="var(--${calm ? 'line' : `${mark}-fill`})"/>${seal(x + 5, y + 5.5, mark, 11)}<text x="${px(x + 19)}" y="${px(y + 15)}" font-size="11" fill="var(--${calm ? 'soft' : mark})">${short.length > most ? `…${short.slice(1 - most)}` : short}</text></g>`
}

export const drawTile = (tile: Tile, box: Box): Markup => {
  if (tile.small) return smallTile(tile, box)

  const { name, mark, chips } = tile
  const { x, y, width, height } = box
  const roles = kinds.filter((kind) => tile.roles.includes(kind.role)).map((kind) => kind.name)

  const below = chips
    ? placeChips(chips, width - 24).map((chip) =>
        drawChip({ ...chip, x: x + 12 + chip.x, y: y + 45 + chip.y }),
      )
    : html`<text x="${px(x + 12)}" y="${px(y + 52)}" font-size="11.5">${cut(roles.join(' + ') || 'host cluster node', 26)}</text>`

  return html`<g data-machine="${name}" data-mark="${mark}"${tile.holds && html` data-holds=""`}><title>${tile.hint}</title>
<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${height}" rx="8" fill="var(--card)" stroke="var(--${mark === 'plain' ? 'line' : `${mark}-fill`})" stroke-width="1.6" ${mark === 'open' ? html`stroke-dasharray="5 3"` : ''}/>
<text x="${px(x + 12)}" y="${px(y + 21)}" font-size="13.5" font-weight="650">${cut(name, (width - 42) / 8)}</text>${seal(x + width - 29, y + 8, mark)}
<text x="${px(x + 12)}" y="${px(y + 37)}" font-size="11" class="soft">${cut(tile.detail, (width - 24) / letterWidth)}</text>
${below}</g>`
}
