import { causesOf } from '../../check/causes.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import { describe } from '../../model/codes.js'
import type { Pen } from './topology.js'

const areaOf = (result: CheckResult): string => result.id.split('/')[0] ?? result.id

/**
 * One line with the number of claims that hold in each area. Changes wait only for the necessary checks, so there are fewer than in `check`.
 */
export const claimsLine = (checks: readonly CheckResult[], pen: Pen, what: 'checks' | 'necessary checks' = 'checks'): string => {
  const { paint } = pen
  const held = checks.filter((one) => one.verdict === 'True').length
  const wrong = checks.filter((one) => one.verdict === 'False').length
  const unseen = checks.length - held - wrong
  const parts = [`${held} of ${checks.length} ${what} pass`]
  if (wrong > 0) parts.push(paint.red(`${wrong} failed`))
  if (unseen > 0) parts.push(paint.yellow(`${unseen} unknown`))
  const sign = wrong > 0 ? paint.red(pen.glyphs.bad) : unseen > 0 ? paint.yellow(pen.glyphs.unknown) : paint.green(pen.glyphs.good)
  const areas = [...new Set(checks.map(areaOf))]
  return `${sign} ${parts.join(', ')}${wrong + unseen === 0 && areas.length > 0 ? paint.dim(`  ${areas.join(' · ')}`) : ''}`
}

/** Empty if all checks apply. */
export const notApplicableLines = ({ length }: readonly NotApplicable[], { paint }: Pen): string[] =>
  length === 0 ? [] : [paint.dim(`  ${length} further checks are not applicable. For the reasons: quorate check -o wide`)]

/** What is wrong, in one sentence. */
export const brokenText = ({ problem, claim, evidence }: CheckResult): string =>
  problem ? describe(problem).message : `${claim}: ${evidence}`

const named = 4

/** "also failed: a, b; 9 checks could not run" */
const explainedText = (results: readonly CheckResult[]): string => {
  const failed = results.filter((one) => one.verdict === 'False').map((one) => one.id)
  const unseen = results.length - failed.length
  const names = failed.length > named ? [...failed.slice(0, named), `${failed.length - named} more`] : failed
  return [
    ...(failed.length > 0 ? [`also failed: ${names.join(', ')}`] : []),
    ...(unseen > 0 ? [`${unseen} ${unseen === 1 ? 'check' : 'checks'} could not run`] : []),
  ].join('; ')
}

/** Causes of the claims that do not hold, each with the next command and what else it explains. Then the notes of the others. */
export const brokenClaims = (checks: readonly CheckResult[], { paint, glyphs }: Pen): string[] => {
  const causes = causesOf(checks)
  const lines = causes.flatMap(({ result, explains }) => {
    const { verdict, problem } = result
    const sign = verdict === 'False' ? paint.red(glyphs.bad) : paint.yellow(glyphs.unknown)
    return [
      `${sign} ${brokenText(result)}${problem ? paint.dim(`  ${problem.code}`) : ''}`,
      ...(problem ? [`    ${paint.dim('next:')} ${describe(problem).remedy}`] : []),
      ...(explains.length > 0 ? [`    ${paint.dim(explainedText(explains))}`] : []),
    ]
  })
  const notes = [...new Set(checks.flatMap((one) => one.notes ?? []))].map((note) => `${paint.yellow('note:')} ${note}`)
  return [...lines, ...notes, ...(causes.some((one) => one.explains.length > 0) ? [paint.dim('all results: quorate check -o wide')] : [])]
}
