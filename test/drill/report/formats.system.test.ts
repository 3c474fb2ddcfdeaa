import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderJunitReport } from '../../../src/drill/report/junit.js'
import { buildHostileReport, injectionPayload } from './support/hostile-report.js'

describe('JUnit', () => {
  it('is accepted by another parser', ({ skip }) => {
    const directory = mkdtempSync(join(tmpdir(), 'quorate-junit-'))
    try {
      const file = join(directory, 'junit.xml')
      writeFileSync(file, renderJunitReport(buildHostileReport(injectionPayload)))

      const parse = spawnSync('python3', [
        '-c',
        'import sys, xml.dom.minidom as m; print(len(m.parse(sys.argv[1]).getElementsByTagName("testcase")))',
        file,
      ])
      if (parse.error) skip('python3 is not installed')

      expect(String(parse.stderr)).toBe('')
      expect(Number(parse.stdout)).toBeGreaterThan(0)
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  })
})
