import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { getFaultRecordsDir } from '../../../src/drill/faults/inject/lab-fault-record.js'
import { openFault } from '../../../src/drill/faults/inject/open-fault.js'
import {
  buildDrillScope,
  type ClusterAccess,
  findOwningCluster,
  listScopeLabs,
} from '../../../src/drill/faults/scope.js'
import { faultTable } from '../../../src/drill/faults/table.js'
import type { Lab } from '../../../src/lab/lab.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { example } from './support/examples.js'
import '../../support/compile.js'

const host = example('hosted/host')

const guest: Cluster = {
  ...example('hosted/guest'),
  machines: example('hosted/guest').machines.filter((machine) => machine.roles.length > 0),
}

let scratch = ''

beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'quorate-scope-'))
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** A lab whose machines do nothing. It records its calls. */
const createFakeAccess = (cluster: Cluster): ClusterAccess & { calls: string[] } => {
  const calls: string[] = []
  const fleet = { ...fakeFleet(cluster.machines), isLab: true }
  const recordCall = (action: string) => async (machine: string) =>
    void calls.push(`${action} ${machine}`)

  const lab = {
    paths: labPaths(scratch, cluster.name),
    fleet,
    freeze: recordCall('freeze'),
    thaw: recordCall('thaw'),
  } as unknown as Lab

  return { cluster, fleet, lab, calls }
}

describe('the scope of a drill', () => {
  it('is the cluster itself if it runs its own control plane', () => {
    const access = createFakeAccess(host)
    const scope = buildDrillScope(access)

    expect(scope.cluster).toBe(host)
    expect(findOwningCluster(scope, 'm-1')).toBe(scope)
    expect(listScopeLabs(scope)).toEqual([access.lab])
  })

  it('contains the nodes of the host cluster and the machines of the hosted one, each with its own access', () => {
    const [access, hostAccess] = [createFakeAccess(guest), createFakeAccess(host)]
    const scope = buildDrillScope(access, hostAccess)

    expect(scope.cluster.machines.map((machine) => machine.name)).toEqual([
      'e-1',
      'e-2',
      'e-3',
      'g-1',
      'g-2',
      'm-1',
      'm-2',
      'm-3',
    ])
    expect(
      scope.cluster.machines
        .slice(5)
        .every((machine) => machine.roles.length === 0 && machine.zone !== undefined),
    ).toBe(true)
    expect(scope.fleet.machine('m-2')).toBe(hostAccess.fleet.machine('m-2'))
    expect(scope.fleet.machine('g-2')).toBe(access.fleet.machine('g-2'))
    expect([findOwningCluster(scope, 'm-1'), findOwningCluster(scope, 'e-1')]).toEqual([
      hostAccess,
      access,
    ])
    expect(listScopeLabs(scope)).toEqual([access.lab, hostAccess.lab])
  })

  it('is a lab only if both clusters are', () => {
    expect(
      buildDrillScope(createFakeAccess(guest), { cluster: host, fleet: fakeFleet(host.machines) })
        .lab,
    ).toBeUndefined()
  })

  it('rejects two machines with the same name', () => {
    const withDuplicateName: Cluster = {
      ...guest,
      machines: guest.machines.map((machine) =>
        machine.name === 'g-1' ? { ...machine, name: 'm-1' } : machine,
      ),
    }

    expect(() =>
      buildDrillScope(createFakeAccess(withDuplicateName), createFakeAccess(host)),
    ).toThrow(expect.objectContaining({ problem: expect.objectContaining({ code: 'Q6016' }) }))
  })

  it('sends a fault from outside to the lab of the machine, and stores its record there', async () => {
    const [access, hostAccess] = [createFakeAccess(guest), createFakeAccess(host)]
    const scope = buildDrillScope(access, hostAccess)
    const spec = faultTable.find((fault) => fault.id === 'carrier-freeze')
    if (!spec) throw new Error('no such fault')

    const victims = scope.cluster.machines.filter((machine) => machine.zone === 'a')
    expect(victims.map((victim) => victim.name)).toEqual(['e-1', 'g-1', 'm-1'])

    const activeFault = await openFault(spec, victims, { ...scope, id: 'f-1', undoAfterMs: 60_000 })
    await activeFault.prepare()

    const readRecords = (name: string) => {
      const directory = getFaultRecordsDir(labPaths(scratch, name))
      return readdirSync(directory).map(
        (file) =>
          JSON.parse(readFileSync(join(directory, file), 'utf8')) as {
            machines: string[]
            cluster: Cluster
          },
      )
    }

    expect(readRecords('guest').map((record) => [record.machines, record.cluster.name])).toEqual([
      [['e-1', 'g-1'], 'guest'],
    ])
    expect(readRecords('host').map((record) => [record.machines, record.cluster.name])).toEqual([
      [['m-1'], 'host'],
    ])

    await activeFault.inject()
    expect([access.calls, hostAccess.calls]).toEqual([['freeze e-1', 'freeze g-1'], ['freeze m-1']])

    await activeFault.undo()
    expect([access.calls.slice(2), hostAccess.calls.slice(1)]).toEqual([
      ['thaw e-1', 'thaw g-1'],
      ['thaw m-1'],
    ])
    expect([readRecords('guest'), readRecords('host')]).toEqual([[], []])
  })
})
