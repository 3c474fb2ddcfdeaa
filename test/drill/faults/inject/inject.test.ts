import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import type { FaultSpec } from '../../../../src/drill/faults/fault.js'
import {
  getFaultRecordPath,
  getLabStateRoot,
  type LabFaultRecord,
  listFaultRecordPaths,
  readRecord,
  removeRecord,
  writeRecord,
} from '../../../../src/drill/faults/inject/lab-fault-record.js'
import { getFaultDir, getUndoUnit } from '../../../../src/drill/faults/inject/names.js'
import { openFault } from '../../../../src/drill/faults/inject/open-fault.js'
import { combineProofs, waitForProof } from '../../../../src/drill/faults/inject/proofs.js'
import { withRecordLock } from '../../../../src/drill/faults/inject/revert-lab-fault.js'
import { renderArmScript } from '../../../../src/drill/faults/inject/undo-timer.js'
import { faultTable } from '../../../../src/drill/faults/table.js'
import { labPaths } from '../../../../src/lab/paths.js'
import { guestScript } from '../../../../src/machine/guest-script.js'
import { guestFile } from '../../../../src/package.js'
import { type FakeMachine, fakeFleet } from '../../../support/fake-machine.js'
import { example } from '../support/examples.js'

const cluster = example('stacked')

/** The parameters do not matter, because the machines are fakes. */
const buildSpec = (script = 'freeze-process'): FaultSpec => {
  const [first] = faultTable
  if (!first) throw new Error('the table is empty')

  return {
    ...first,
    id: 'test',
    title: 'A test',
    mechanism: { kind: 'script', script, parameters: () => ({ program: 'x' }) },
  }
}

const victims = cluster.machines.slice(0, 2)
const scratch = mkdtempSync(join(tmpdir(), 'quorate-inject-'))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** A short name for the action of each script. */
const describeAction = (script: string): string => {
  const getVariable = (name: string): string | undefined =>
    new RegExp(`^${name}=(.*)$`, 'm').exec(script)?.[1]

  if (script.includes('systemd-run')) {
    return `arm ${getVariable('unit')?.endsWith('-prepare') ? 'preparation' : 'fault'}`
  }
  if (script.startsWith('systemctl stop')) return 'disarm preparation'

  return getVariable('action') ?? (script.includes('rm -rf') ? 'forget' : script)
}

const listActions = (machine: FakeMachine | undefined): string[] =>
  (machine?.scripts ?? []).map(describeAction)

describe('a fault injected by scripts', () => {
  it('starts its timer on every machine before any change, and leaves nothing behind', async () => {
    const fleet = fakeFleet(cluster.machines)
    const activeFault = await openFault(buildSpec(), victims, {
      cluster,
      fleet,
      id: 'f-1',
      undoAfterMs: 30_000,
    })

    expect(
      [...fleet.fakes.values()].every(
        (machine) => machine.scripts.length === 0 && machine.files.size === 0,
      ),
    ).toBe(true)

    await activeFault.prepare()
    for (const { name } of victims) {
      expect(listActions(fleet.fakes.get(name))).toEqual(['arm fault'])
      expect([...(fleet.fakes.get(name)?.files.keys() ?? [])].sort()).toEqual(
        [
          'cgroups.sh',
          'end.sh',
          'etcd-disk.sh',
          'etcd.sh',
          'fault.sh',
          'functions.sh',
          'join.sh',
          'loop-devices.sh',
          'program.sh',
          'title',
        ].map((file) => `${getFaultDir('f-1')}/${file}`),
      )
    }

    await activeFault.inject()
    expect(await activeFault.awaitEffect(1000)).toMatchObject({ proven: true })

    await activeFault.undo()
    expect(await activeFault.awaitUndone(1000)).toMatchObject({ proven: true })
    for (const { name } of victims) {
      expect(listActions(fleet.fakes.get(name))).toEqual([
        'arm fault',
        'inject',
        'effect',
        'undo',
        'undone',
        'forget',
      ])
    }
    expect(fleet.fakes.get(cluster.machines[3]?.name ?? '')?.scripts).toEqual([])
  })

  it('always has an active timer, also between preparation and injection', async () => {
    const fleet = fakeFleet(cluster.machines)
    const activeFault = await openFault(buildSpec('fill-etcd-disk'), victims.slice(0, 1), {
      cluster,
      fleet,
      id: 'f-2',
      undoAfterMs: 30_000,
    })

    await activeFault.prepare()
    expect(listActions(fleet.fakes.get(victims[0]?.name ?? ''))).toEqual([
      'arm preparation',
      'prepare',
      'arm fault',
      'disarm preparation',
    ])
  })

  it('is not injected if its timer does not start', async () => {
    const fleet = fakeFleet(cluster.machines, (script) =>
      script.includes('systemd-run') ? { exit: 1, stderr: 'no systemd' } : undefined,
    )

    const activeFault = await openFault(buildSpec('fill-etcd-disk'), victims, {
      cluster,
      fleet,
      id: 'f-3',
      undoAfterMs: 30_000,
    })

    await expect(activeFault.prepare()).rejects.toMatchObject({
      problem: { code: 'Q6010', data: { said: 'no systemd' } },
    })
    expect(listActions(fleet.fakes.get(victims[0]?.name ?? ''))).toEqual(['arm preparation'])
  })

  it('returns an unproven effect as a result, not as an error, with the machine', async () => {
    const fleet = fakeFleet(cluster.machines, (script, machine) =>
      describeAction(script) === 'effect' && machine.name === victims[1]?.name
        ? { exit: 1, stdout: 'it runs on\n' }
        : { stdout: 'gone\n' },
    )

    const activeFault = await openFault(buildSpec(), victims, {
      cluster,
      fleet,
      id: 'f-4',
      undoAfterMs: 30_000,
    })

    await activeFault.inject()
    expect(await activeFault.awaitEffect(250)).toMatchObject({
      proven: false,
      says: `${victims[1]?.name}: it runs on`,
    })
  })

  it('is reverted on all machines even if one fails, and after an interrupted drill', async () => {
    const stop = new AbortController()
    const fleet = fakeFleet(cluster.machines, (script, machine) =>
      describeAction(script) === 'undo' && machine.name === victims[0]?.name
        ? { exit: 1, stderr: 'no quorum' }
        : undefined,
    )

    const activeFault = await openFault(buildSpec(), victims, {
      cluster,
      fleet,
      id: 'f-5',
      undoAfterMs: 30_000,
      signal: stop.signal,
    })

    await activeFault.inject()
    stop.abort()
    await expect(activeFault.awaitEffect(1000)).rejects.toBeDefined()
    await expect(activeFault.undo()).rejects.toMatchObject({
      problem: { code: 'Q6013', machine: victims[0]?.name },
    })
    expect(listActions(fleet.fakes.get(victims[1]?.name ?? ''))).toEqual(['inject', 'undo'])
  })

  it('accepts only ids that are valid for files, units and tables', async () => {
    const fleet = fakeFleet(cluster.machines)
    for (const id of ['', 'A', 'a b', '../x', 'x'.repeat(60)]) {
      await expect(
        openFault(buildSpec(), victims, { cluster, fleet, id, undoAfterMs: 1 }),
      ).rejects.toThrow()
    }
  })
})

describe('a fault injected from outside', () => {
  const getFault = (id: string): FaultSpec => {
    const faultSpec = faultTable.find((fault) => fault.id === id)
    if (!faultSpec) throw new Error(id)
    return faultSpec
  }

  it('is rejected on existing hosts, except for a clean reboot', async () => {
    const fleet = fakeFleet(cluster.machines)
    const options = { cluster, fleet, undoAfterMs: 1000 }

    await expect(
      openFault(getFault('worker-power'), victims, { ...options, id: 'p' }),
    ).rejects.toMatchObject({ problem: { code: 'Q6015' } })
    await expect(
      openFault(getFault('worker-freeze'), victims, { ...options, id: 'q' }),
    ).rejects.toMatchObject({ problem: { code: 'Q6015' } })

    const activeFault = await openFault(getFault('worker-reboot'), victims.slice(0, 1), {
      ...options,
      id: 'r',
    })
    await activeFault.inject()
    expect(fleet.fakes.get(victims[0]?.name ?? '')?.scripts).toEqual([
      'systemctl reboot --no-block',
    ])
  })

  it('has a complete record or none', async () => {
    const paths = labPaths(scratch, 'demo')
    expect(getLabStateRoot(paths)).toBe(scratch)

    const record: LabFaultRecord = {
      v: 1,
      id: 'p-1',
      title: 'Power loss',
      kind: 'power',
      machines: ['lb-1'],
      cluster,
      stateRoot: scratch,
      undoAt: new Date().toISOString(),
    }

    const path = getFaultRecordPath(paths, 'p-1')
    expect(await listFaultRecordPaths(paths)).toEqual([])

    await writeRecord(path, record)
    expect(await readRecord(path)).toEqual(record)
    expect(await listFaultRecordPaths(paths)).toEqual([path])

    writeFileSync(`${path}.new`, '{"v":1,"id"')
    expect(await listFaultRecordPaths(paths)).toEqual([path])

    writeFileSync(path, '{"v":1,"id"')
    expect(await readRecord(path)).toBeUndefined()

    await removeRecord(path)
    await removeRecord(path)
    expect(await readRecord(path)).toBeUndefined()
  })

  it('is reverted by one process at a time', async () => {
    let active = 0
    let maxActive = 0

    await Promise.all(
      [1, 2, 3].map(() =>
        withRecordLock(join(scratch, 'x'), async () => {
          maxActive = Math.max(maxActive, ++active)
          await new Promise((resolve) => setTimeout(resolve, 30))
          active--
        }),
      ),
    )

    expect(maxActive).toBe(1)
  })
})

describe('the undo timer', () => {
  it('runs on the machine and reverts the fault with the stored files', () => {
    const text = renderArmScript('f-1', 12_344.5)

    expect(text).toContain(`unit=${getUndoUnit('f-1')}\n`)
    expect(text).toContain('after_ms=12345\n')
    expect(text).toContain(`dir=${getFaultDir('f-1')}\n`)
  })

  /** Writes end.sh and a script that simulates a fault. */
  const writeUndoFiles = (id: string, fault: string): { dir: string; run: () => number | null } => {
    const dir = join(scratch, id)
    mkdirSync(dir)
    writeFileSync(join(dir, 'end.sh'), guestFile('faults/undo/end.sh'))
    writeFileSync(join(dir, 'fault.sh'), fault)

    return { dir, run: () => spawnSync('sh', [join(dir, 'end.sh')], { timeout: 15_000 }).status }
  }

  it('retries until the fault is proven to be gone, then removes the directory', () => {
    const { dir, run } = writeUndoFiles(
      'end-1',
      `echo "$1" >> ${scratch}/log\n[ "$1" = undo ] || [ "$(grep -c undone ${scratch}/log)" -ge 3 ]`,
    )

    expect(run()).toBe(0)
    expect(readFileSync(`${scratch}/log`, 'utf8')).toBe('undo\nundone\nundone\nundone\n')
    expect(existsSync(dir)).toBe(false)
  }, 20_000)

  it('also runs when the machine starts, because a reboot cancels the timer', () => {
    const root = join(scratch, 'machine')
    const bin = join(root, 'bin')
    const units = join(root, 'etc/systemd/system')

    const toScratchPaths = (text: string): string =>
      text
        .replaceAll('/etc/systemd', `${root}/etc/systemd`)
        .replaceAll('/var/lib/quorate', `${root}/quorate`)

    const dir = toScratchPaths(getFaultDir('f-9'))
    for (const directory of [bin, dir]) mkdirSync(directory, { recursive: true })
    writeFileSync(join(bin, 'systemd-run'), '#!/bin/sh\n', { mode: 0o755 })
    writeFileSync(join(dir, 'end.sh'), toScratchPaths(guestFile('faults/undo/end.sh')))
    writeFileSync(join(dir, 'fault.sh'), `echo "$1" >> ${root}/log`)
    const sh = (input: string): number | null =>
      spawnSync('sh', ['-s'], { input, env: { PATH: `${bin}:${process.env.PATH}` } }).status

    expect(sh(toScratchPaths(renderArmScript('f-9', 1000)))).toBe(0)

    const service = readFileSync(
      join(units, 'multi-user.target.wants/quorate-undo.service'),
      'utf8',
    )

    expect(existsSync(`${root}/log`)).toBe(false)
    // systemd replaces two dollar signs by one.
    expect(sh(/^ExecStart=(.*)$/m.exec(service)?.[1]?.replaceAll('$$', () => '$') ?? 'false')).toBe(
      0,
    )
    expect(readFileSync(`${root}/log`, 'utf8')).toBe('undo\nundone\n')
    expect([existsSync(dir), existsSync(join(units, 'quorate-undo.service'))]).toEqual([
      false,
      false,
    ])
  })

  it('waits for an injection that continues after the connection was lost', async () => {
    const { dir } = writeUndoFiles(
      'end-2',
      `[ "$1" != inject ] || { echo begun; sleep 0.5; }; echo "$1" >> ${scratch}/order`,
    )
    const start = (action: string) =>
      spawn('sh', ['-c', guestScript('faults/undo/run.sh', { dir, action })])

    const injection = start('inject')
    await new Promise((resolve) => injection.stdout.once('data', resolve))
    await new Promise((resolve) => start('undo').once('exit', resolve))

    expect(readFileSync(`${scratch}/order`, 'utf8')).toBe('inject\nundo\n')
  })

  it('lets later calls find out that the fault is gone', () => {
    const run = (action: string): number | null =>
      spawnSync('sh', ['-s'], {
        input: guestScript('faults/undo/run.sh', { dir: join(scratch, 'gone'), action }),
      }).status

    expect(['undo', 'undone', 'inject', 'effect'].map(run)).toEqual([0, 0, 1, 1])
  })
})

describe('proofs', () => {
  it('are requested repeatedly; an error counts as not yet', async () => {
    let attempts = 0
    const proof = await waitForProof(5000, async () => {
      if (++attempts === 1) throw new Error('no route')
      return { proven: attempts > 2, says: `try ${attempts}` }
    })

    expect(proof).toMatchObject({ proven: true, says: 'try 3' })

    const failedProof = await waitForProof(150, () => Promise.reject(new Error('no route')))
    expect(failedProof).toMatchObject({ proven: false, says: 'no response: no route' })
  })

  it('of several machines are combined: the latest time, and the machines without a proof', () => {
    const proof = { name: 'a', proven: true, says: 'gone', atMs: 1 }

    expect(combineProofs([proof])).toEqual({ proven: true, says: 'gone', atMs: 1 })
    expect(combineProofs([proof, { ...proof, name: 'b', atMs: 3 }])).toEqual({
      proven: true,
      says: 'a, b: gone',
      atMs: 3,
    })
    expect(combineProofs([proof, { name: 'b', proven: false, says: 'runs', atMs: 2 }])).toEqual({
      proven: false,
      says: 'b: runs',
      atMs: 2,
    })
  })
})
