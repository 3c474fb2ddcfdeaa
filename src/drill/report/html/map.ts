import { type PlacedZone, placeZones, zonePadding } from './map-layout.js'
import { drawMark, drawTile, type Tile, truncateLabel } from './map-tile.js'
import type { Mark } from './marks.js'
import { html, type Markup, px } from './markup.js'

export interface Drawing {
  /** For screen readers. */
  label: string
  endpoint: { text: string; caption: string; mark?: Mark }
  tiles: readonly Tile[]
  /** Returns the status to show in a zone's title bar. */
  getZoneStatus: (zone: string) => { mark: Mark; text: string } | undefined
  /**
   * The width to fill, in pixels. By default the drawing is as wide as its zones need, and shrinks
   * with the page.
   */
  width?: number
}

const drawZone = (
  { name, x, y, width, height }: PlacedZone,
  note: ReturnType<Drawing['getZoneStatus']>,
): Markup => {
  const maxNameLength = note ? Math.max(6, (width - 150) / 7.5) : (width - 70) / 7.5
  const title = html`<text x="${px(x + zonePadding)}" y="${px(y + 22)}" font-size="12.5" font-weight="650" \
class="soft">zone ${truncateLabel(name, maxNameLength)}</text>`
  const verdict =
    note &&
    html`${drawMark(x + width - zonePadding - 17, y + 8, note.mark)}\
<text x="${px(x + width - zonePadding - 22)}" y="${px(y + 21)}" font-size="11" text-anchor="end" \
class="soft">${note.text}</text>`

  return html`<rect x="${px(x)}" y="${px(y)}" width="${px(width)}" height="${px(height)}" rx="10" \
fill="var(--rule)" stroke="var(--line)"/>
${name !== '' && [title, verdict]}`
}

/**
 * Draws the topology map for the drill report and the dashboard: the endpoint on top, and a column
 * of machines per zone. It avoids `style` attributes, which the dashboard's content security policy
 * forbids.
 */
export const drawMap = ({ label, endpoint, tiles, getZoneStatus, width }: Drawing): Markup => {
  const top = width === undefined ? 118 : 94
  const zones = placeZones(tiles, top, width && width - 3)
  const totalWidth = Math.max(
    width === undefined ? 0 : width - 3,
    ...zones.map((zone) => zone.x + zone.width),
  )
  const height = Math.max(62, ...zones.map((zone) => zone.y + zone.height))
  const middle = totalWidth / 2
  const endpointWidth = Math.min(
    (width ?? Infinity) - 5,
    Math.max(250, endpoint.text.length * 9 + 40, endpoint.caption.length * 6.4 + 36),
  )

  const colour = endpoint.mark === 'bad' || endpoint.mark === 'open' ? endpoint.mark : 'accent'
  const topZones = zones.filter((zone) => zone.y === top)

  // Thin lines connect the endpoint to the zones, and a thick one to the virtual IP holder.
  const wires = topZones
    .filter((zone) => zone.serves)
    .map(
      (zone) =>
        html`<path d="M${px(middle)} 62V78H${px(zone.x + zone.width / 2)}V${top}" fill="none" \
stroke="var(--faint)" stroke-width="1.4"/>`,
    )

  const holderWires = topZones
    .flatMap((zone) =>
      zone.tiles.filter(({ tile }) => tile.holds).map(({ box }) => ({ zone, box })),
    )
    .map(({ zone, box }) => {
      const x = box.x + box.width / 2
      const crossesTitle = x < zone.x + zonePadding + (zone.name.length + 5) * 8
      return html`<path d="M${px(middle)} 62V78H${px(x)}V${px(crossesTitle ? top : box.y)}" \
fill="none" stroke="var(--${colour}-fill)" stroke-width="3.5" stroke-linejoin="round"/>`
    })

  const displayWidth = width ?? Math.round(Math.max(560, Math.min(1100, totalWidth * 1.05)))
  return html`<svg class="map" \
width="${displayWidth}" viewBox="${px(Math.min(-1, middle - endpointWidth / 2 - 2))} 0 ${px(Math.max(totalWidth, endpointWidth + 2) + 3)} ${px(height + 2)}" \
role="img" aria-label="${label}">
${(zones.length > 1 || holderWires.length === 0) && wires}\
${zones.map((zone) => drawZone(zone, getZoneStatus(zone.name)))}${holderWires}
<rect x="${px(middle - endpointWidth / 2)}" y="2" width="${px(endpointWidth)}" height="60" rx="10" \
fill="var(--${colour}-wash)" stroke="var(--${colour}-fill)" stroke-width="1.5"/>
<text x="${px(middle)}" y="27" text-anchor="middle" font-size="15" font-weight="650">\
${truncateLabel(endpoint.text, (endpointWidth - 20) / 9)}</text>
<text x="${px(middle)}" y="46" text-anchor="middle" font-size="11.5" class="soft">\
${truncateLabel(endpoint.caption, (endpointWidth - 10) / 6.4)}</text>
${zones.map((zone) => zone.tiles.map(({ tile, box }) => drawTile(tile, box)))}</svg>`
}
