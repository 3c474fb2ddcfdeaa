import { causesOf } from '../../check/causes.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import { describe } from '../../model/codes.js'
import type { Style } from './topology.js'

const areaOf = (result: CheckResult): string => result.id.split('/')[0] ?? result.id

/**
 * One line with the number of checks that hold in each area. Changes wait only for the necessary
 * checks, so there are fewer than in `check`.
 */
export const checksLine = (
  checks: readonly CheckResult[],
  style: Style,
  what: 'checks' | 'necessary checks' = 'checks',
): string => {
  const { palette } = style
  const held = checks.filter((check) => check.verdict === 'True').length
  const wrong = checks.filter((check) => check.verdict === 'False').length
  const unseen = checks.length - held - wrong
  const parts = [`${held} of ${checks.length} ${what} pass`]

  if (wrong > 0) parts.push(palette.red(`${wrong} failed`))
  if (unseen > 0) parts.push(palette.yellow(`${unseen} unknown`))

  const sign =
    wrong > 0
      ? palette.red(style.glyphs.bad)
      : unseen > 0
        ? palette.yellow(style.glyphs.unknown)
        : palette.green(style.glyphs.good)

  const areas = [...new Set(checks.map(areaOf))]
  return `${sign} ${parts.join(', ')}${wrong + unseen === 0 && areas.length > 0 ? palette.dim(`  ${areas.join(' · ')}`) : ''}`
}

/** Empty if all checks apply. */
export const notApplicableLines = (
  { length }: readonly NotApplicable[],
  { palette }: Style,
): string[] =>
  length === 0
    ? []
    : [
        palette.dim(
          `  ${length} further checks are not applicable. For the reasons: quorate check -o wide`,
        ),
      ]

/** What is wrong, in one sentence. */
export const brokenText = ({ problem, claim, evidence }: CheckResult): string =>
  problem ? describe(problem).message : `${claim}: ${evidence}`

const named = 4

/** "also failed: a, b; 9 checks could not run" */
const explainedText = (results: readonly CheckResult[]): string => {
  const failed = results.filter((result) => result.verdict === 'False').map((result) => result.id)
  const unseen = results.length - failed.length
  const names =
    failed.length > named ? [...failed.slice(0, named), `${failed.length - named} more`] : failed

  return [
    ...(failed.length > 0 ? [`also failed: ${names.join(', ')}`] : []),
    ...(unseen > 0 ? [`${unseen} ${unseen === 1 ? 'check' : 'checks'} could not run`] : []),
  ].join('; ')
}

/**
 * Causes of the checks that do not hold, each with the next command and what else it explains. Then
 * the notes of the others.
 */
export const brokenChecks = (
  checks: readonly CheckResult[],
  { palette, glyphs }: Style,
): string[] => {
  const causes = causesOf(checks)
  const lines = causes.flatMap(({ result, explains }) => {
    const { verdict, problem } = result
    const sign = verdict === 'False' ? palette.red(glyphs.bad) : palette.yellow(glyphs.unknown)
    return [
      `${sign} ${brokenText(result)}${problem ? palette.dim(`  ${problem.code}`) : ''}`,
      ...(problem ? [`    ${palette.dim('next:')} ${describe(problem).remedy}`] : []),
      ...(explains.length > 0 ? [`    ${palette.dim(explainedText(explains))}`] : []),
    ]
  })

  const notes = [...new Set(checks.flatMap((check) => check.notes ?? []))].map(
    (note) => `${palette.yellow('note:')} ${note}`,
  )

  return [
    ...lines,
    ...notes,
    ...(causes.some((cause) => cause.explains.length > 0)
      ? [palette.dim('all results: quorate check -o wide')]
      : []),
  ]
}
