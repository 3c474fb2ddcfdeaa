import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { withCorrections } from '../../../bench/consequences/corrected.js'
import { cases, listProxyFindings } from './support/cases.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-proxies-'))
afterAll(() => rmSync(directory, { recursive: true }))

/** Whether the proxy accepts the configuration. It only validates the file and does not start. */
const accepts = (binary: string, text: string): boolean => {
  const file = join(directory, 'lb.conf')
  const prelude = `load_module /usr/lib/nginx/modules/ngx_stream_module.so; pid ${directory}/pid; error_log /dev/null;`
  writeFileSync(file, binary === 'nginx' ? prelude + text : text)

  const { status, error } = spawnSync(
    `/usr/sbin/${binary}`,
    binary === 'nginx' ? ['-e', '/dev/null', '-t', '-c', file] : ['-c', '-f', file],
  )
  if (error) throw error

  return status === 0
}

it.each(cases)('$program agrees on $name', ({ program, text }) => {
  expect(accepts(program, text)).toBe(
    !listProxyFindings(text).some(({ rule }) => /broken|outdated/.test(rule)),
  )
})

const applyCorrections = (text: string, ...corrections: (readonly string[])[]): string =>
  withCorrections(text, ...corrections)
    .replace(/ADDRESS-?(\d?)/g, '192.0.2.10$1')
    .replace('PORT', '6443')

const casesWithLineEdits = cases.flatMap(({ program, name, text }) => {
  const findings = listProxyFindings(text)
  const isBroken = findings.some(({ rule }) => rule.endsWith('broken'))
  return findings
    .filter(({ correction }) =>
      correction.some((line) => /^# (Add after|Replace|Remove|Remove from) line/.test(line)),
    )
    .filter(() => !isBroken || findings.length === 1)
    .map((finding) => ({ program, name, text, finding, rule: finding.rule }))
})

it.each(casesWithLineEdits)(
  'the correction of $rule for $name loads and resolves the finding',
  ({ program, text, finding }) => {
    const correctedConfig = applyCorrections(text, finding.correction)
    const listRules = (config: string) => listProxyFindings(config).map(({ rule }) => rule)

    expect(accepts(program, correctedConfig), correctedConfig).toBe(true)
    expect(listRules(correctedConfig)).not.toContain(finding.rule)
    expect(
      listProxyFindings(correctedConfig).filter(
        ({ rule, severity }) => severity === 'error' && !listRules(text).includes(rule),
      ),
    ).toEqual([])
  },
)

const casesWithSeveralEdits = cases.filter(
  ({ text }) => casesWithLineEdits.filter((testCase) => testCase.text === text).length > 1,
)

it.each(casesWithSeveralEdits)(
  'all corrections for $name work together in $program',
  ({ program, text }) => {
    const correctedConfig = applyCorrections(
      text,
      ...listProxyFindings(text).map(({ correction }) => correction),
    )
    expect(accepts(program, correctedConfig), correctedConfig).toBe(true)
    expect(listProxyFindings(correctedConfig), correctedConfig).toEqual([])
  },
)
