// Draws the result of bench/drill.ts: one group of bars for each fault, on a logarithmic scale.
const [left, width, top, barHeight, groupGap] = [400, 430, 62, 11, 12]
const [leastMs, mostMs] = [25, 20_000]
const colours = { fast: '#1a7f37', standard: '#0969da', guide: '#bc4c00' }

const names = {
  fast: 'quorate, fast',
  standard: 'quorate, standard',
  guide: 'settings of common tutorials',
}

const xOf = (ms) =>
  left +
  Math.round(
    (width * Math.log(Math.min(mostMs, Math.max(leastMs, ms)) / leastMs)) /
      Math.log(mostMs / leastMs),
  )

const text = (x, y, words, more = '') => `<text x="${x}" y="${y}"${more}>${words}</text>`

const rect = (x, y, w, h, fill) =>
  `<rect x="${x}" y="${y}" width="${w}" height="${h}" fill="${fill}"/>`

const bar = ({ ms, isLasting }, y, colour) => {
  const end = Math.max(left + 2, xOf(ms))
  const words = isLasting
    ? `over ${Math.floor(ms / 1000)} s`
    : ms === 0
      ? 'none'
      : `${(ms / 1000).toFixed(2)} s`

  return (
    rect(left, y, end - left, barHeight - 1, colour) +
    text(end + 5, y + barHeight - 2, words, ' font-size="10"')
  )
}

export const outagePicture = ({ settings, outages }) => {
  const groupHeight = settings.length * barHeight + groupGap
  const [whole, bottom] = [left + width + 90, top + outages.length * groupHeight]
  const parts = [
    '<title>Outage of each single fault</title>',
    rect(0, 0, whole, bottom + 24, '#fff'),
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
        rect(xOf(ms), top - 4, 1, bottom - top, '#d0d7de') +
        text(xOf(ms), bottom + 12, `${ms / 1000} s`, ' text-anchor="middle"'),
    ),
    ...outages.flatMap(({ title, each }, row) => [
      text(left - 10, top + row * groupHeight + 21, title, ' text-anchor="end"'),
      ...each.map((one, i) =>
        bar(one, top + row * groupHeight + i * barHeight, colours[settings[i]]),
      ),
    ]),
  ]

  const size = `width="${whole}" height="${bottom + 24}"`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="13" fill="#1f2328">\n${parts.join('\n')}\n</svg>\n`
}
