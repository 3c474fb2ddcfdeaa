import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { builtInCluster, defaultCluster, smallCluster } from '../../src/config/init.js'
import { defaultClusterMemoryBytes } from '../../src/config/lab-memory.js'
import { survivesLoss } from '../../src/config/survives.js'
import { requireMemory } from '../../src/lab/host-memory.js'
import { roles } from '../../src/model/cluster.js'
import { catchProblemError } from '../machine/support/contract.js'

describe('the memory of this computer', () => {
  const dir = mkdtempSync(join(tmpdir(), 'q-memory-'))
  const meminfo = join(dir, 'meminfo')

  const setAvailableMemory = (mib: number): void =>
    writeFileSync(
      meminfo,
      `MemTotal: 4000000 kB\nMemAvailable:   ${mib * 1024} kB\nSwapFree: 9000000 kB\n`,
    )

  afterAll(() => rmSync(dir, { recursive: true, force: true }))

  it('must be sufficient for the machines; otherwise nothing starts and the values are reported', async () => {
    const { machines } = defaultCluster()
    setAvailableMemory(3000)
    await requireMemory(machines, meminfo)
    setAvailableMemory(1500)

    expect((await catchProblemError(requireMemory(machines, meminfo))).problem).toMatchObject({
      code: 'Q3513',
      data: { needed: 2320, available: 1500, machines: 7 },
    })

    await requireMemory([], meminfo)
  })

  it('determines the built-in cluster; the small one also survives the loss of a machine', () => {
    expect(builtInCluster(defaultClusterMemoryBytes)).toMatchObject(defaultCluster())
    expect(builtInCluster(defaultClusterMemoryBytes - 1)).toMatchObject(smallCluster())
    expect(smallCluster().machines.map((machine) => machine.name)).toEqual(['cp-1', 'cp-2', 'cp-3'])
    for (const { roles: machineRoles } of smallCluster().machines) {
      expect([...machineRoles].sort()).toEqual([...roles].sort())
    }
    expect(survivesLoss(smallCluster(), 'machine').survives).toBe(true)
  })
})
