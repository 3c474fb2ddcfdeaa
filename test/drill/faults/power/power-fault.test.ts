import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { ApiError } from '../../../../src/client/kubernetes.js'
import { PowerFault } from '../../../../src/drill/faults/power/power-fault.js'
import { listPowerRecords } from '../../../../src/drill/faults/power/power-records.js'
import { restoreRecordedMachines } from '../../../../src/drill/faults/power/restore-power.js'
import { getProblemTexts } from '../../../../src/model/codes.js'

const baseDir = mkdtempSync(join(tmpdir(), 'power-'))
afterAll(() => rmSync(baseDir, { recursive: true }))

const timeoutMs = 1000

const stop = (machine) => Object.assign(machine, { isOn: false })
const boot = (machine) => Object.assign(machine, { isOn: true, bootId: randomUUID() })
const ignore = () => {}
const fail = () => {
  throw new Error('exited with status 1')
}

/** One machine, with a switch that does `off` and `on` to it. */
const setUp = ({ off = stop, on = boot } = {}) => {
  const machine = { isOn: true, bootId: 'first', error: undefined }
  const calls = []
  const notes = []

  const act = (name, action) => async () => {
    calls.push(name)
    action(machine)
  }
  const read = async () => {
    if (machine.error) throw machine.error
    return machine.isOn ? { id: randomUUID(), bootId: machine.bootId, timeoutMs } : undefined
  }

  const powerSwitch = {
    turnOff: act('off', off),
    turnOn: act('on', on),
    offWithinMs: 3 * timeoutMs,
  }
  const access = {
    powerSwitch,
    heartbeats: { evidence: 'no heartbeat', timeoutMs, read },
    recordsDir: mkdtempSync(join(baseDir, 'records-')),
    emit: ({ text }) => notes.push(text),
  }
  const fault = new PowerFault(access, powerSwitch, ['w-1'], new AbortController().signal)

  /** Returns the message with which the drill would stop. */
  const run = async (whileOff = ignore) => {
    await fault.prepare()
    await fault.inject().then(() => fault.awaitEffect(), ignore)
    whileOff(machine)
    await fault.undo()
    await fault.awaitUndone()

    return fault.fatalProblem && getProblemTexts(fault.fatalProblem).message
  }

  return {
    machine,
    calls,
    notes,
    access,
    fault,
    run,
    listRecords: () => listPowerRecords(access.recordsDir),
  }
}

describe.concurrent('a power fault', () => {
  it('counts if the machine stops, and returns with a new boot ID', async () => {
    const { run, calls, listRecords } = setUp()

    expect(await run()).toBeUndefined()
    expect(calls).toEqual(['off', 'on'])
    expect(await listRecords()).toEqual([])
  })

  it.each([
    ['hits another machine', { off: ignore, on: ignore }, 'still running after 3 s'],
    ['resets the machine', { off: boot }, 'started again by itself'],
    [
      'pauses the machine',
      { on: (machine) => Object.assign(machine, { isOn: true }) },
      'boot ID has not changed',
    ],
    [
      'fails halfway',
      { off: (machine) => fail(stop(machine)) },
      '--power-off exited with status 1',
    ],
    ['does not work at all', { off: fail, on: fail }, '--power-off exited with status 1'],
  ])('stops the drill with the machine on if the switch %s', async (_, actions, reason) => {
    const { run, machine, calls, listRecords } = setUp(actions)

    expect(await run()).toMatch(new RegExp(`not confirmed: .*${reason}`))
    expect(calls.slice(0, 2)).toEqual(['off', 'on'])
    expect(machine.isOn).toBe(true)
    expect(await listRecords()).toEqual([])
  })

  it('does not count if the hypervisor restarts the machine during the fault', async () => {
    expect(await setUp().run(boot)).toContain('started again by itself')
  })

  it('repeats a failed --power-on', async () => {
    const actions = [fail, boot]
    const { run, notes } = setUp({ on: (machine) => actions.shift()(machine) })

    expect(await run()).toBeUndefined()
    expect(notes).toEqual(['w-1 may still be off: the command of --power-on exited with status 1'])
  })

  it('repeats a --power-on that succeeds without an effect', async () => {
    const actions = [ignore, boot]
    const { run, calls } = setUp({ on: (machine) => actions.shift()(machine) })

    expect(await run()).toBeUndefined()
    expect(calls).toEqual(['off', 'on', 'on'])
  }, 30_000)

  it('waits for a slow boot, during which a repeated --power-on fails', async () => {
    const actions = [ignore, (machine) => fail(setTimeout(boot, 2 * timeoutMs, machine))]
    const { run, calls, notes } = setUp({ on: (machine) => actions.shift()(machine) })

    expect(await run()).toBeUndefined()
    expect(calls).toEqual(['off', 'on', 'on'])
    expect(notes).toEqual([])
  }, 30_000)

  it('names the machine that stays off, and keeps its record', async () => {
    const { run, calls, listRecords } = setUp({ on: fail })

    expect(await run()).toContain('has turned off w-1')
    expect(calls).toEqual(['off', 'on', 'on', 'on'])
    expect(await listRecords()).toEqual([{ machine: 'w-1', bootId: 'first' }])
  })

  it('turns the machine on, and does not wait for it, if the login has expired', async () => {
    const { run, machine } = setUp()
    const error = new ApiError(401, 'Unauthorized', '', 'endpoint', 'GET /')

    expect(await run(() => Object.assign(machine, { error }))).toContain('the login has expired')
    expect(machine.isOn).toBe(true)
  })

  it('turns nothing off that it cannot record', async () => {
    const { run, calls, access } = setUp()
    rmSync(access.recordsDir, { recursive: true })
    writeFileSync(access.recordsDir, '')

    await run()
    expect(calls).toEqual([])
  })
})

describe.concurrent('after a killed drill', () => {
  const setUpKilled = async () => {
    const setup = setUp()
    await setup.fault.prepare()
    await setup.fault.inject()
    return setup
  }

  it('leaves the switch alone if the owner has turned the machine on', async () => {
    const { machine, access, calls, listRecords } = await setUpKilled()
    boot(machine)

    expect(await restoreRecordedMachines(access)).toMatchObject([{ machine: 'w-1', ok: true }])
    expect(calls).toEqual(['off'])
    expect(await listRecords()).toEqual([])
  })

  it('turns the machine on even if its record is damaged', async () => {
    const { machine, access } = await setUpKilled()
    writeFileSync(join(access.recordsDir, 'w-1.json'), '{')

    expect(await restoreRecordedMachines(access)).toMatchObject([{ machine: 'w-1', ok: true }])
    expect(machine.isOn).toBe(true)
  })
})
