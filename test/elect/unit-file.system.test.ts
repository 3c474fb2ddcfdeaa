import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'

const root = resolve(import.meta.dirname, '../..')
const text = readFileSync(join(root, 'examples/elect.service'), 'utf8')
const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0

describe('the example unit', () => {
  it.skipIf(!hasSystemd)('is valid for systemd, without warnings', () => {
    const directory = mkdtempSync(join(tmpdir(), 'quorate-unit-'))
    try {
      const file = join(directory, 'report-daemon.service')
      writeFileSync(
        file,
        text
          .replaceAll('/usr/bin/quorate', '/bin/true')
          .replaceAll('/usr/bin/report-daemon', '/bin/true'),
      )

      const run = spawnSync('systemd-analyze', ['verify', '--recursive-errors=no', file], {
        encoding: 'utf8',
      })

      expect(run.stderr.split('\n').filter((line) => line.includes('report-daemon'))).toEqual([])
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  })
})
