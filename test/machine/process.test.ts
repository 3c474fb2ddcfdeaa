import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatShellCommand, runProcess, shellQuote } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'
import '../support/compile.js'
import { catchProblemError } from './support/contract.js'

/** Number of processes with this argument. */
const countProcesses = async (argument: string): Promise<number> =>
  Number(
    (
      await runProcess([
        'sh',
        '-c',
        `cat /proc/[0-9]*/cmdline | tr "\\0" "\\n" | grep -c "^${argument}$" || true`,
      ])
    ).stdout,
  )

describe('an argument for the shell', () => {
  it('is unchanged after the shell has parsed it, with any characters', async () => {
    const argument = fc.string({ unit: 'grapheme' }).map((text) => text.replaceAll('\0', ''))
    const args = fc.sample(argument, { numRuns: 300, seed: 7 })
    const { stdout } = await runProcess(['sh', '-c', `printf '%s\\0' ${formatShellCommand(args)}`])
    expect(stdout.split('\0').slice(0, -1)).toEqual(args)
  })

  it('is not quoted unnecessarily', () => {
    expect(['a-b_c', '/etc/x.conf', 'k=v', '', "it's"].map(shellQuote)).toEqual([
      'a-b_c',
      '/etc/x.conf',
      'k=v',
      "''",
      "'it'\\''s'",
    ])
  })
})

describe('a local process', () => {
  it('throws Q3001 with a command line to paste if it does not exist or fails', async () => {
    expect((await catchProblemError(runProcess(['/no/such program', 'x']))).problem).toMatchObject({
      code: 'Q3001',
      data: { exit: 127, command: "'/no/such program' x" },
    })
    expect(
      (await catchProblemError(runProcess(['sh', '-c', 'echo out; exit 2']))).problem.data,
    ).toMatchObject({ exit: 2, stderr: 'out' })
    expect((await runProcess(['sh', '-c', 'kill -TERM $$'], { allowFailure: true })).exit).toBe(143)
  })

  it('throws Q3012 if the disk is full', async () => {
    const { problem } = await catchProblemError(
      runProcess(['sh', '-c', 'head -c 9 /dev/zero > /dev/full']),
    )
    expect(problem).toMatchObject({
      code: 'Q3012',
      data: { said: expect.stringContaining('No space left on device') },
    })
  })

  it('is killed at its deadline with all processes that it started', async () => {
    const { problem } = await catchProblemError(
      runProcess(['sh', '-c', 'sleep 1618.03 & echo $!; wait'], { timeoutMs: 200 }),
    )
    expect(problem).toMatchObject({ code: 'Q3002', data: { timeoutMs: 200 } })
    await expect.poll(() => countProcesses('1618.03')).toBe(0)
  })

  it('times out at its deadline even if a process outside of its group keeps its output open', async () => {
    // The process outside lives until its output is closed.
    const script = 'setsid sh -c "while echo; do sleep 0.1; done" & sleep 900'
    const { problem } = await catchProblemError(
      runProcess(['sh', '-c', script], { timeoutMs: 200 }),
    )
    expect(problem.code).toBe('Q3002')
  })

  it('times out at its deadline even if its output ends soon after', async () => {
    const { problem } = await catchProblemError(
      runProcess(['sh', '-c', 'setsid sleep 1.5 & exit 0'], { timeoutMs: 300 }),
    )
    expect(problem).toMatchObject({ code: 'Q3002' })
  })

  it('stops when the signal aborts, with its reason', async () => {
    await expect(
      runProcess(['sleep', '900'], { signal: AbortSignal.timeout(100) }),
    ).rejects.toThrow(/timeout/)
    await expect(
      runProcess(['sleep', '900'], { signal: AbortSignal.abort(new Error('stopped')) }),
    ).rejects.toThrow('stopped')
  })

  it('is killed when this process exits', async () => {
    const { spawnSync } = await import('node:child_process')
    const compiledModule = packageFile('dist/machine/process.js')
    const script = `import { runProcess } from ${JSON.stringify(compiledModule)}
runProcess(['sh', '-c', 'echo $$; exec sleep 1414.21'], {}).catch(() => {})
setTimeout(() => process.exit(3), 300)`

    expect(spawnSync(process.execPath, ['--input-type=module', '-e', script]).status).toBe(3)
    await expect.poll(() => countProcesses('1414.21')).toBe(0)
  })
})
