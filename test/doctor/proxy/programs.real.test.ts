import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { corrected } from '../../../bench/consequences/corrected.js'
import { cases, findingsOf } from './cases.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-proxies-'))
afterAll(() => rmSync(directory, { recursive: true }))

/** Only checks the file. */
const accepts = (program: string, text: string): boolean => {
  const file = join(directory, 'lb.conf')
  const prelude = `load_module /usr/lib/nginx/modules/ngx_stream_module.so; pid ${directory}/pid; error_log /dev/null;`
  writeFileSync(file, program === 'nginx' ? prelude + text : text)

  const { status, error } = spawnSync(
    `/usr/sbin/${program}`,
    program === 'nginx' ? ['-e', '/dev/null', '-t', '-c', file] : ['-c', '-f', file],
  )
  if (error) throw error

  return status === 0
}

it.each(cases)('$program agrees on $name', ({ program, text }) => {
  expect(accepts(program, text)).toBe(
    !findingsOf(text).some(({ rule }) => /broken|outdated/.test(rule)),
  )
})

const followed = (text: string, ...corrections: (readonly string[])[]): string =>
  corrected(text, ...corrections)
    .replace(/ADDRESS-?(\d?)/g, '192.0.2.10$1')
    .replace('PORT', '6443')

const withLines = cases.flatMap(({ program, name, text }) => {
  const findings = findingsOf(text)
  const isBroken = findings.some(({ rule }) => rule.endsWith('broken'))
  return findings
    .filter(({ correction }) =>
      correction.some((line) => /^# (Add after|Replace|Remove|Remove from) line/.test(line)),
    )
    .filter(() => !isBroken || findings.length === 1)
    .map((finding) => ({ program, name, text, finding, rule: finding.rule }))
})

it.each(withLines)(
  'the correction of $rule for $name loads and ends the finding',
  ({ program, text, finding }) => {
    const after = followed(text, finding.correction)
    const rulesOf = (one: string) => findingsOf(one).map(({ rule }) => rule)
    expect(accepts(program, after), after).toBe(true)
    expect(rulesOf(after)).not.toContain(finding.rule)
    expect(
      findingsOf(after).filter(
        ({ rule, severity }) => severity === 'error' && !rulesOf(text).includes(rule),
      ),
    ).toEqual([])
  },
)

const withSeveral = cases.filter(
  ({ text }) => withLines.filter((line) => line.text === text).length > 1,
)

it.each(withSeveral)('all corrections for $name work together in $program', ({ program, text }) => {
  const after = followed(text, ...findingsOf(text).map(({ correction }) => correction))
  expect(accepts(program, after), after).toBe(true)
  expect(findingsOf(after), after).toEqual([])
})
