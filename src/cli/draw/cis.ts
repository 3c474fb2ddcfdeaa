import type { CisReport, CisResult } from '../../check/cis/benchmark.js'
import type { CisStatus } from '../../check/cis/control.js'
import type { Style } from './topology.js'

const wordFor = (status: CisStatus): string => status.replace('-', ' ')

export const isOpen = ({ status }: CisResult): boolean => status === 'fail' || status === 'unknown'

/**
 * Sources with the same evidence share a line. If they differ in their status, each line has its
 * own.
 */
const evidenceLines = ({ evidence }: CisResult): string[] => {
  const differ = new Set(evidence.map(({ status }) => status)).size > 1
  const sources = new Map<string, string[]>()
  for (const { source, status, seen } of evidence) {
    const text = differ ? `${seen} (${status})` : seen
    sources.set(text, [...(sources.get(text) ?? []), source])
  }

  return [...sources].map(([text, names]) => `${names.join(', ')}: ${text}`)
}

/** Each control with its evidence, then the totals and what to do. */
export const cisLines = (
  { cluster, benchmark, notice, summary, controls }: CisReport,
  { palette, glyphs }: Style,
): string[] => {
  const signs: Record<CisStatus, string> = {
    pass: palette.green(glyphs.good),
    fail: palette.red(glyphs.bad),
    deviation: palette.yellow(glyphs.warn),
    unknown: palette.yellow(glyphs.unknown),
    manual: palette.dim(glyphs.wait),
    'not-applicable': ' ',
  }

  const lines = controls.flatMap((control) => [
    `${signs[control.status]} ${control.id.padEnd(7)}${wordFor(control.status).padEnd(16)}${control.title}`,
    ...[
      ...evidenceLines(control).map(palette.dim),
      ...(control.reason ? [`reason: ${control.reason}`] : []),
    ].map((line) => `         ${line}`),
  ])

  const totals = Object.entries(summary).flatMap(([status, count]) =>
    count > 0 ? [`${count} ${wordFor(status as CisStatus)}`] : [],
  )
  const remedies = [...new Set(controls.flatMap(({ remedy }) => remedy ?? []))].map((remedy) => {
    const ids = controls.filter((control) => control.remedy === remedy).map(({ id }) => id)
    return `${palette.dim('next:')} ${remedy} (for ${ids.join(', ')})`
  })

  return [
    ...lines,
    '',
    `${cluster}, ${benchmark}: ${totals.join(', ')}`,
    ...remedies,
    ...(summary.unknown > 0
      ? [`${palette.dim('next:')} quorate check shows why a machine or a program does not answer`]
      : []),
    palette.dim(notice),
  ]
}
