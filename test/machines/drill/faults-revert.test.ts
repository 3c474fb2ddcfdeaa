import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { listFaultRecordPaths } from '../../../src/drill/faults/inject/lab-fault-record.js'
import { faultsDir } from '../../../src/drill/faults/inject/names.js'
import { undoOpenFaults } from '../../../src/drill/faults/undo-open-faults.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { readBootId } from '../../../src/machine/boot-id.js'
import { probeSshPort } from '../../../src/machine/probe-ssh-port.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { findProcessesByCommandLine } from '../../support/lab/traces.js'

const cluster = machinesOnly('t-undo', 3, '10.97.11.0/24')

const [isolatedMachine, frozenMachine, poweredOffMachine] = cluster.machines.map(
  (machine) => machine.name,
) as [string, string, string]

const pairs = [
  `holder-isolated=${isolatedMachine}`,
  `worker-freeze=${frozenMachine}`,
  `worker-power=${poweredOffMachine}`,
]

let state: ReturnType<typeof labState>
let lab: Lab

beforeAll(async () => {
  state = labState(cluster.name)
  const image = await labImage()
  lab = openLab(cluster, state.root)
  await lab.prepare()
  await Promise.all(cluster.machines.map((machine) => lab.boot(machine.name, image)))
})

afterAll(async () => {
  await lab?.fleet.close()
  await state?.clean()
})

const getAddress = (name: string): string =>
  cluster.machines.find((machine) => machine.name === name)?.address ?? ''

const readBootIds = (): Promise<(string | undefined)[]> =>
  Promise.all(cluster.machines.map((machine) => readBootId(lab.fleet.machine(machine.name), 3000)))

const readLeftovers = async (name: string): Promise<string> =>
  (
    await lab.fleet
      .machine(name)
      .sh(
        `ls ${faultsDir} 2>/dev/null; nft list tables | grep quorate_fault; systemctl list-units --plain --no-legend 'quorate-undo*'; true`,
      )
  ).stdout.trim()

/** Injects all three faults and is killed before it can revert them. */
const injectAndKill = async (undoAfterMs: number): Promise<number> => {
  const script = fileURLToPath(new URL('../../support/drill/fault-child.mjs', import.meta.url))
  const child = spawn(
    process.execPath,
    [script, JSON.stringify(cluster), state.root, String(undoAfterMs), ...pairs],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  )

  let output = ''
  child.stderr.on('data', (chunk: Buffer) => {
    output += chunk.toString()
  })
  await new Promise<void>((resolve, reject) => {
    child.stdout.once('data', () => resolve())
    child.once('exit', () => reject(new Error(output)))
  })
  child.kill('SIGKILL')

  return performance.now()
}

const expectFaultsActive = async (): Promise<void> => {
  // Cut off, except for SSH.
  expect(await probeSshPort(lab.fleet, getAddress(isolatedMachine), 22, 2000)).toBe('greets')
  await expect(
    lab.fleet.dial(getAddress(isolatedMachine), 9999, { timeoutMs: 300 }),
  ).rejects.toMatchObject({
    problem: { data: { reason: expect.stringMatching(/no answer/) } },
  })
  expect(await probeSshPort(lab.fleet, getAddress(frozenMachine), 22, 500)).toBe('silent')
  expect(await probeSshPort(lab.fleet, getAddress(poweredOffMachine), 22, 300)).toBe('none')
  expect(await lab.isRunning(poweredOffMachine)).toBe(false)
}

const expectFaultsReverted = async (before: readonly (string | undefined)[]): Promise<void> => {
  const after = await readBootIds()
  expect(after.slice(0, 2)).toEqual(before.slice(0, 2))
  expect(after[2]).toBeTruthy()
  expect(after[2]).not.toBe(before[2])
  await expect(
    lab.fleet.dial(getAddress(isolatedMachine), 9999, { timeoutMs: 1000 }),
  ).rejects.toMatchObject({
    problem: { data: { reason: expect.stringMatching(/refused/) } },
  })
  expect(await readLeftovers(isolatedMachine)).toBe('')
  expect(await listFaultRecordPaths(lab.paths)).toEqual([])
  expect(findProcessesByCommandLine(`${lab.paths.dir}/faults/`)).toEqual([])
}

it('faults revert themselves on time and completely if quorate is killed', async () => {
  const before = await readBootIds()
  const killedMs = await injectAndKill(12_000)
  await expectFaultsActive()

  const endMs = killedMs + 60_000
  while (performance.now() < endMs) {
    if (
      (await listFaultRecordPaths(lab.paths)).length === 0 &&
      (await readLeftovers(isolatedMachine)) === ''
    ) {
      break
    }
    await sleep(300)
  }

  await sleep(500)
  await expectFaultsReverted(before)
}, 120_000)

it('faults are reverted by quorate heal, which reports them and finds nothing the second time', async () => {
  const before = await readBootIds()
  await injectAndKill(600_000)
  await expectFaultsActive()

  const healed = await undoOpenFaults({ cluster, fleet: lab.fleet, lab })
  expect(healed.map(({ machine, id, ok }) => `${machine} ${id} ${ok}`).sort()).toEqual(
    pairs.map((pair) => pair.split('=')).map(([id, machine]) => `${machine} t-${id} true`),
  )

  await sleep(1000)
  await expectFaultsReverted(before)
  expect(await undoOpenFaults({ cluster, fleet: lab.fleet, lab })).toEqual([])
}, 120_000)
