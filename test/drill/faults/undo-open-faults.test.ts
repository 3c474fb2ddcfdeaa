import { describe, expect, it } from 'vitest'
import {
  findFaultLeftoversScript,
  parseFaultLeftovers,
  undoOpenFaults,
} from '../../../src/drill/faults/undo-open-faults.js'
import { runProcess } from '../../../src/machine/process.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { example } from './support/examples.js'

const cluster = example('stacked')

describe('the faults that quorate heal finds', () => {
  it('are parsed from the output of the machine', () => {
    const text = [
      'fault d1-3 Disk of the etcd leader full',
      'fault half ',
      'table netdev quorate_fault_d1_3',
      'timer quorate-undo-d1-3',
      'fault ../../etc x',
      'something else',
      '',
    ].join('\n')

    expect(parseFaultLeftovers(text)).toEqual({
      faults: [
        { id: 'd1-3', title: 'Disk of the etcd leader full' },
        { id: 'half', title: '' },
      ],
      tables: [{ family: 'netdev', name: 'quorate_fault_d1_3' }],
      timers: ['quorate-undo-d1-3'],
    })
    expect(parseFaultLeftovers('')).toEqual({ faults: [], tables: [], timers: [] })
  })

  it('are found by a script that is valid for a POSIX shell', async () => {
    await runProcess(['sh', '-n'], { stdin: findFaultLeftoversScript })
  })
})

describe('undoing open faults', () => {
  it('does nothing without open faults', async () => {
    const fleet = fakeFleet(cluster.machines)

    expect(await undoOpenFaults({ cluster, fleet })).toEqual([])
    for (const fake of fleet.fakes.values()) {
      expect(fake.scripts.every((script) => script === findFaultLeftoversScript)).toBe(true)
    }
  })

  it('reverts open faults, removes partial leftovers, and reports a machine that does not respond', async () => {
    const revertedMachines = new Set<string>()
    const fleet = fakeFleet(cluster.machines, (script, { name }) => {
      if (name === 'w-1') throw new Error('unreachable')
      if (script.includes('end.sh')) {
        revertedMachines.add(name)
        return name === 'cp-2'
          ? { exit: 1, stdout: 'not a voter\n' }
          : { stdout: 'member 1a serves and votes\n' }
      }

      if (script !== findFaultLeftoversScript) return undefined
      if (name === 'cp-1') {
        return { stdout: revertedMachines.has(name) ? '' : 'fault d1-3 Data wiped\n' }
      }
      if (name === 'cp-2') return { stdout: 'fault d1-3 Data wiped\ntimer quorate-undo-d1-3\n' }

      return name === 'lb-1'
        ? { stdout: 'table inet quorate_fault_d1_9\ntimer quorate-undo-d1-9\n' }
        : undefined
    })

    const results = await undoOpenFaults({ cluster, fleet })

    expect(results).toContainEqual({
      machine: 'cp-1',
      id: 'd1-3',
      what: 'Data wiped: undone (member 1a serves and votes)',
      ok: true,
    })
    expect(results).toContainEqual({
      machine: 'cp-2',
      id: 'd1-3',
      what: 'Data wiped: still there: not a voter',
      ok: false,
    })
    expect(results).toContainEqual({
      machine: 'lb-1',
      id: 'd1-9',
      what: 'rules inet quorate_fault_d1_9 removed',
      ok: true,
    })
    expect(results).toContainEqual({
      machine: 'lb-1',
      id: 'd1-9',
      what: 'timer quorate-undo-d1-9 stopped',
      ok: true,
    })
    expect(results.find((result) => result.machine === 'w-1')).toMatchObject({ id: '?', ok: false })
  })
})
