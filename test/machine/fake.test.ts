import { spawnSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { FakeMachine, fakeFleet, type Responder } from '../support/fake-machine.js'
import { machineContract } from './support/contract.js'

/**
 * Runs the scripts of a fake machine with this computer's shell. The fake itself must not change
 * them.
 */
const localShell: Responder = (script, _, { stdin = '' }) => {
  const { status, stdout, stderr } = spawnSync('sh', ['-c', script], {
    input: stdin,
    encoding: 'utf8',
  })

  return { exit: status ?? 137, stdout, stderr }
}

machineContract(
  'in memory',
  async () => ({
    machine: new FakeMachine('fake', '10.99.0.11', localShell),
    close: async () => {},
  }),
  { isFake: true },
)

describe('a fleet of fake machines', () => {
  it('contains only its machines, and opens no connections', async () => {
    const fleet = fakeFleet([{ name: 'a', address: '10.99.0.11' }])
    expect(fleet.machine('a')).toBe(fleet.fakes.get('a'))
    expect(() => fleet.machine('b')).toThrow(/Q4030.* a/)
    await expect(fleet.dial('10.99.0.11', 22, { timeoutMs: 1 })).rejects.toThrow(/Q3010/)
  })

  it('returns success without output by default, and records its scripts', async () => {
    const machine = new FakeMachine('a', '10.99.0.11')
    expect(await machine.sh('rm -rf /')).toEqual({ exit: 0, stdout: '', stderr: '', ms: 0 })
    expect(machine.scripts).toEqual(['rm -rf /'])
  })
})
