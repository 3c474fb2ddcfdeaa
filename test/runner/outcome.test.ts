import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { outcomeOfReport } from '../../scripts/runner/outcome.mjs'
import { runProgram } from '../../scripts/runner/process.mjs'
import { hasPidExited } from '../../src/elect/processes.js'
import { packageFile } from '../../src/package.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-runner-'))
afterAll(() => rmSync(dir, { recursive: true }))

describe('the outcome of vitest', () => {
  it('counts every way in which a test does not pass', () => {
    const sources = {
      mixed:
        "it('good', () => {}); it('bad', () => expect(1).toBe(2)); it.skip('left', () => {}); it.todo('later')",
      broken: "throw new Error('no such module')",
      hook: "afterAll(() => { throw new Error('cannot clean up') }); it('good', () => {})",
    }

    for (const [name, text] of Object.entries(sources)) {
      writeFileSync(join(dir, `${name}.test.js`), text)
    }

    const env = Object.fromEntries(
      Object.entries(process.env).filter(([key]) => !key.startsWith('VITEST')),
    )
    const flags = ['--globals', '--maxWorkers=1', '--reporter=json', '--outputFile=report.json']
    spawnSync(packageFile('node_modules/.bin/vitest'), ['run', ...flags], { cwd: dir, env })

    const files = [...Object.keys(sources), 'absent'].map((name) =>
      relative('.', join(dir, `${name}.test.js`)),
    )
    expect(
      outcomeOfReport(
        files,
        JSON.parse(readFileSync(join(dir, 'report.json'), 'utf8')),
        'ended with 1',
      ),
    ).toMatchObject({
      passed: 2,
      failures: ['> bad', 'no such module', 'cannot clean up', 'absent.test.js: did not run'].map(
        (text) => expect.stringContaining(text),
      ),
      skips: [`${files[0]} > left`, `${files[0]} > later`],
    })
  })

  it('is a failure without a report, or after an error outside of tests', () => {
    expect(outcomeOfReport(['a'], undefined, undefined).failures).toEqual(['a: no report'])

    const report = {
      testResults: [{ name: 'a', status: 'passed', assertionResults: [{ status: 'passed' }] }],
    }
    expect(outcomeOfReport(['a'], report, undefined)).toMatchObject({ passed: 1, failures: [] })
    expect(outcomeOfReport(['a'], report, 'ended with 1').failures).toEqual([
      expect.stringContaining('vitest ended with 1'),
    ])
  })
})

describe('a command', () => {
  const limitMs = 100_000

  it('fails unless it exits with 0', async () => {
    expect(await runProgram(['true'], { limitMs })).toEqual({ isLate: false, failure: undefined })
    expect((await runProgram(['sh', '-c', 'exit 3'], { limitMs })).failure).toBe('ended with 3')
    expect((await runProgram(['/nowhere'], { limitMs })).failure).toContain('ENOENT')
  })

  it('fails at its limit even if it then exits with 0, and its children are stopped', async () => {
    const script = `trap 'exit 0' TERM; (trap '' TERM; exec sleep 600) & echo $! >${dir}/pid; wait`
    expect(await runProgram(['sh', '-c', script], { limitMs: 3000 })).toEqual({
      isLate: true,
      failure: 'ran out of time after 3 s',
    })
    await expect.poll(() => hasPidExited(Number(readFileSync(join(dir, 'pid'), 'utf8')))).toBe(true)
  })
})
