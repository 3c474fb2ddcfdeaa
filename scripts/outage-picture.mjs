// Draws the result of bench/drill.ts: one group of bars for each fault, on a logarithmic scale.
const [left, width, top, barHeight, groupGap] = [400, 430, 62, 11, 12]
const [minMs, maxMs] = [25, 20_000]
const colours = { fast: '#1a7f37', standard: '#0969da', guide: '#bc4c00' }

const names = {
  fast: 'quorate, fast',
  standard: 'quorate, standard',
  guide: 'settings of common tutorials',
}

const toX = (ms) =>
  left +
  Math.round(
    (width * Math.log(Math.min(maxMs, Math.max(minMs, ms)) / minMs)) / Math.log(maxMs / minMs),
  )

const text = (x, y, label, attributes = '') =>
  `<text x="${x}" y="${y}"${attributes}>${label}</text>`

const rect = (x, y, w, h, fill) =>
  `<rect x="${x}" y="${y}" width="${w}" height="${h}" fill="${fill}"/>`

const formatOutage = (ms, isLasting) => {
  if (isLasting) return `over ${Math.floor(ms / 1000)} s`
  return ms === 0 ? 'none' : `${(ms / 1000).toFixed(2)} s`
}

const bar = ({ ms, isLasting }, y, colour) => {
  const end = Math.max(left + 2, toX(ms))
  const label = formatOutage(ms, isLasting)

  return (
    rect(left, y, end - left, barHeight - 1, colour) +
    text(end + 5, y + barHeight - 2, label, ' font-size="10"')
  )
}

export const outagePicture = ({ settings, outages }) => {
  const groupHeight = settings.length * barHeight + groupGap
  const [totalWidth, bottom] = [left + width + 90, top + outages.length * groupHeight]
  const parts = [
    '<title>Outage of each single fault</title>',
    rect(0, 0, totalWidth, bottom + 24, '#fff'),
    text(
      12,
      22,
      'Outage of new connections to the API: median, on a logarithmic scale',
      ' font-weight="bold"',
    ),
    ...settings.map(
      (setting, i) =>
        rect(12 + 240 * i, 35, 10, 10, colours[setting]) + text(27 + 240 * i, 45, names[setting]),
    ),
    ...[100, 1000, 10_000].map(
      (ms) =>
        rect(toX(ms), top - 4, 1, bottom - top, '#d0d7de') +
        text(toX(ms), bottom + 12, `${ms / 1000} s`, ' text-anchor="middle"'),
    ),
    ...outages.flatMap(({ title, each }, row) => [
      text(left - 10, top + row * groupHeight + 21, title, ' text-anchor="end"'),
      ...each.map((outage, i) =>
        bar(outage, top + row * groupHeight + i * barHeight, colours[settings[i]]),
      ),
    ]),
  ]

  const size = `width="${totalWidth}" height="${bottom + 24}"`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="13" fill="#1f2328">\n${parts.join('\n')}\n</svg>\n`
}
