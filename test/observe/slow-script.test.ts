import { expect, it, vi } from 'vitest'
import { allowSlowScripts } from '../../src/observe/slow-script.js'

it('gives the script more time once the machine has answered', async () => {
  const sh = vi.fn(async (script) => ({ stdout: script }))

  expect(await allowSlowScripts({ sh }).sh('logs', { timeoutMs: 2000 })).toEqual({ stdout: 'logs' })
  expect(sh.mock.calls.map(([, { timeoutMs }]) => timeoutMs)).toEqual([2000, 10_000])
})

it('does not wait longer for a machine that is off', async () => {
  const sh = vi.fn().mockRejectedValue(new Error('no answer'))

  await expect(allowSlowScripts({ sh }).sh('logs', { timeoutMs: 2000 })).rejects.toThrow(
    'no answer',
  )
  expect(sh).toHaveBeenCalledOnce()
})

it('probes a machine once for parallel scripts, and again for a later one', async () => {
  const target = { sh: vi.fn(async () => ({})) }
  const run = (script) => allowSlowScripts(target).sh(script, { timeoutMs: 2000 })

  await Promise.all([run('a'), run('b')])
  await run('c')

  expect(target.sh.mock.calls.map(([script]) => script[0]).join('')).toBe('#ab#c')
})
