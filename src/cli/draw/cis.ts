import type { CisReport, CisResult } from '../../check/cis/benchmark.js'
import type { CisStatus } from '../../check/cis/control.js'
import type { Style } from './topology.js'

const formatStatus = (status: CisStatus): string => status.replace('-', ' ')

export const isUnmetControl = ({ status }: CisResult): boolean =>
  status === 'fail' || status === 'unknown'

/**
 * Sources with the same evidence share a line. If their statuses differ, each line shows its
 * status.
 */
const renderEvidence = ({ evidence }: CisResult): string[] => {
  const statusesDiffer = new Set(evidence.map(({ status }) => status)).size > 1
  const sources = new Map<string, string[]>()
  for (const { source, status, seen: observation } of evidence) {
    const text = statusesDiffer ? `${observation} (${status})` : observation
    sources.set(text, [...(sources.get(text) ?? []), source])
  }

  return [...sources].map(([text, names]) => `${names.join(', ')}: ${text}`)
}

/**
 * Renders `quorate check --cis`: each control with its evidence, then the totals and what to do.
 */
export const renderCisReport = (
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
    `${signs[control.status]} ${control.id.padEnd(7)}${formatStatus(control.status).padEnd(16)}${control.title}`,
    ...[
      ...renderEvidence(control).map(palette.dim),
      ...(control.reason ? [`reason: ${control.reason}`] : []),
    ].map((line) => `         ${line}`),
  ])

  const totals = Object.entries(summary)
    .filter(([, count]) => count > 0)
    .map(([status, count]) => `${count} ${formatStatus(status as CisStatus)}`)
  const hints = [...new Set(controls.flatMap(({ remedy }) => remedy ?? []))].map((hint) => {
    const ids = controls.filter((control) => control.remedy === hint).map(({ id }) => id)
    return `${palette.dim('next:')} ${hint} (for ${ids.join(', ')})`
  })

  return [
    ...lines,
    '',
    `${cluster}, ${benchmark}: ${totals.join(', ')}`,
    ...hints,
    ...(summary.unknown > 0
      ? [
          `${palette.dim('next:')} quorate check shows why a machine or a component does not respond`,
        ]
      : []),
    palette.dim(notice),
  ]
}
