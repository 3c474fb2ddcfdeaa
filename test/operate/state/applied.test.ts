import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { findPreviousBalancers } from '../../../src/operate/access/balancer-changes.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import {
  buildOverlapCluster,
  findMachinesLeavingEarly,
  findPreviousMachines,
} from '../../../src/operate/reconcile/machines/previous-machines.js'
import {
  readApplied,
  readIntended,
  readPossibleSpecs,
  readVersionRecord,
  recordApplied,
  recordIntended,
} from '../../../src/operate/state/applied.js'
import type { ChangeRecord } from '../../../src/operate/state/change-record.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { intendedPath } from '../../../src/render/identity.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { buildChangeRecord, newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

const cluster = { ...defaultCluster(), name: 'prod' }

const without = (...names: string[]): Cluster => ({
  ...cluster,
  machines: cluster.machines.filter((machine) => !names.includes(machine.name)),
})

const fleet = fakeFleet(cluster.machines)
const toTarget = (spec: Cluster) => ({ cluster: spec, fleet, state: getStateDir('prod', 'hosts') })
const state = () => getStateDir('prod', 'hosts')

const listPreviousMachines = async (spec: Cluster): Promise<string[]> =>
  (await findPreviousMachines(createTarget(spec, 'hosts')))?.machines.map(
    (machine) => machine.name,
  ) ?? []

it('a change is recorded on the hosts before it begins, and its machines leave even if it failed', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  await recordIntended(toTarget(without('w-2')))
  expect(
    JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord,
  ).toMatchObject({ generation: 1 })
  expect(await listPreviousMachines(without('w-1', 'w-2'))).toEqual(['w-1'])

  await recordApplied(toTarget(without('w-2')))
  expect(await readIntended(state())).toBeUndefined()
  expect(await readApplied(state())).toMatchObject({ generation: 1 })

  // w-2 was added, and the change failed.
  await recordIntended(toTarget(cluster))
  expect(await readIntended(state())).toMatchObject({ generation: 2 })
  expect(await listPreviousMachines(without('w-2'))).toEqual(['w-2'])
  expect(await listPreviousMachines(cluster)).toEqual([])

  // The previous file is applied again. Other operators must see that as a change.
  await recordIntended(toTarget(without('w-2')))
  await recordApplied(toTarget(without('w-2')))
  expect(await readApplied(state())).toMatchObject({ generation: 3 })

  await recordIntended(toTarget(without('w-2')))
  expect(await readIntended(state())).toBeUndefined()
})

it('machines of several unfinished changes leave until a change completes, even successive hosts of one machine', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const withWorkerAt = (address: string): Cluster => ({
    ...without('w-2'),
    machines: without('w-2').machines.map((machine) =>
      machine.name === 'w-1' ? { ...machine, address } : machine,
    ),
  })

  await recordIntended(toTarget(without('w-2')))
  await recordApplied(toTarget(without('w-2')))

  // Adding w-2 fails, and so does its removal.
  await recordIntended(toTarget(cluster))
  await recordIntended(toTarget(without('w-2')))
  expect(await listPreviousMachines(without('w-2'))).toEqual(['w-2'])

  // The first new host of w-1 cannot be installed, so there is a second one.
  await recordIntended(toTarget(withWorkerAt('10.99.0.91')))
  await recordIntended(toTarget(withWorkerAt('10.99.0.92')))
  expect(await listPreviousMachines(withWorkerAt('10.99.0.92'))).toEqual([
    'w-1',
    'w-2',
    'w-1@10.99.0.91',
  ])
  expect(
    JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord,
  ).toMatchObject({
    earlier: [{ name: 'w-2' }, {}, {}],
  })

  await recordApplied(toTarget(withWorkerAt('10.99.0.92')))
  expect(await listPreviousMachines(withWorkerAt('10.99.0.92'))).toEqual([])
  expect(await readApplied(state())).not.toHaveProperty('earlier')
})

it('the load balancers and the endpoint of an interrupted change are known until a change completes', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const withExtraBalancer: Cluster = {
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === 'w-1' ? { ...machine, roles: [...machine.roles, 'balancer'] } : machine,
    ),
  }

  await recordIntended(toTarget(cluster))
  await recordApplied(toTarget(cluster))
  const listPreviousBalancers = async (): Promise<string[]> =>
    findPreviousBalancers(await readPossibleSpecs(state()), cluster).map(
      (balancer) => balancer.name,
    )

  await recordIntended(toTarget(withExtraBalancer))
  expect(await listPreviousBalancers()).toEqual(['w-1'])

  await recordIntended(toTarget(cluster))
  await recordIntended(toTarget({ ...cluster, dns: { replicas: 5 } }))
  expect(await listPreviousBalancers()).toEqual(['w-1'])
  expect((await readIntended(state()))?.abandoned).toHaveLength(1)

  await recordApplied(toTarget(cluster))
  expect([await listPreviousBalancers(), await readApplied(state())]).toEqual([
    [],
    expect.not.objectContaining({ abandoned: expect.anything() }),
  ])
})

it('a machine that leaves is reached with the new SSH settings if they changed for all other machines', async () => {
  mkdirSync(state().dir, { recursive: true })

  const withIdentityFile = (identityFile: string, spec: Cluster): Cluster => ({
    ...spec,
    machines: spec.machines.map((machine) => ({
      ...machine,
      ssh: { identityFile, ...(machine.name === 'w-2' ? { port: 2222 } : {}) },
    })),
  })

  writeFileSync(
    state().cluster,
    JSON.stringify(buildChangeRecord(withIdentityFile('/keys/2025', cluster))),
  )

  const previous = await findPreviousMachines(
    createTarget(withIdentityFile('/keys/2026', without('w-2')), 'hosts'),
  )

  expect(previous?.machines).toMatchObject([
    { name: 'w-2', ssh: { identityFile: '/keys/2026', port: 2222 } },
  ])
})

it('another operator knows which versions the machines may run after an interrupted upgrade', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const [old, next] = ['v1.36.3', 'v1.37.3']
  const targetWithVersion = (kubernetesVersion: string) =>
    toTarget({ ...cluster, kubernetesVersion })
  const readHostVersionChange = async (): Promise<unknown> =>
    (JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord)
      .versionChange

  await recordIntended(targetWithVersion(old))
  await recordApplied(targetWithVersion(old))
  expect(await readVersionRecord(state())).toBeUndefined()

  await recordIntended(targetWithVersion(next))
  expect(await readHostVersionChange()).toEqual({ from: old, to: next, ended: false })

  // A rollback to the version of the last completed change is a downgrade, too.
  await recordIntended(targetWithVersion(old))
  expect(await readHostVersionChange()).toEqual({ from: next, to: old, ended: false })

  await recordIntended(targetWithVersion(next))
  await recordApplied(targetWithVersion(next))
  expect(await readVersionRecord(state())).toEqual({ from: old, to: next, ended: true })

  // Another change keeps the record, which upgrade --back needs.
  await recordIntended({
    ...targetWithVersion(next),
    cluster: { ...without('w-2'), kubernetesVersion: next },
  })
  expect(await readVersionRecord(state())).toEqual({ from: old, to: next, ended: true })
})

it('a machine that a failed change has added is still new: it is completed before others leave', async () => {
  mkdirSync(state().dir, { recursive: true })
  writeFileSync(state().cluster, JSON.stringify(buildChangeRecord(without('w-2'))))
  await recordIntended(toTarget(without('w-1')))

  const previous = await findPreviousMachines(createTarget(without('w-1'), 'hosts'))
  if (!previous) throw new Error('w-1 does not leave')

  const responding = { ...previous, responds: async () => true }
  expect(
    (await buildOverlapCluster(createTarget(without('w-1'), 'hosts'), responding))?.machines.map(
      (machine) => machine.name,
    ),
  ).toContain('w-1')
})

it('machines leave before others join if these have their names, or if only a failed change has added them', async () => {
  mkdirSync(state().dir, { recursive: true })
  writeFileSync(state().cluster, JSON.stringify(buildChangeRecord(without('w-2'))))
  await recordIntended(toTarget(cluster))

  // The host of cp-3 is replaced, w-1 and w-2 are removed, w-3 is added.
  const lastMachine = cluster.machines.at(-1)
  if (!lastMachine) throw new Error('no machine')

  const staying = without('w-1', 'w-2').machines.map((machine) =>
    machine.name === 'cp-3' ? { ...machine, address: '10.99.0.93' } : machine,
  )
  const desired = {
    ...cluster,
    machines: [...staying, { ...lastMachine, name: 'w-3', address: '10.99.0.94' }],
  }
  const previous = await findPreviousMachines(createTarget(desired, 'hosts'))
  if (!previous) throw new Error('nothing leaves')

  const overlap = await buildOverlapCluster(createTarget(desired, 'hosts'), {
    ...previous,
    responds: async () => true,
  })
  if (!overlap) throw new Error('nothing joins')

  expect(overlap.machines.map((machine) => machine.name).slice(-2)).toEqual(['w-3', 'w-1'])
  expect(
    findMachinesLeavingEarly(overlap, previous)?.machines.map((machine) => machine.name),
  ).toEqual(['cp-3', 'w-2'])
})

it('a lab with scheduled backups can be created, although none of its machines runs yet', async () => {
  const lab = getStateDir('prod', 'lab')
  mkdirSync(lab.dir, { recursive: true })

  const stoppedFleet = fakeFleet(cluster.machines)
  for (const machine of stoppedFleet.fakes.values()) {
    machine.write = () => Promise.reject(new Error('No route to host'))
  }

  const backup = { folder: '/mnt/backups', everyHours: 6, keep: 28, recipients: ['age1'] }
  await recordIntended({ cluster: { ...cluster, backup }, fleet: stoppedFleet, state: lab })

  expect(await readIntended(lab)).toMatchObject({ generation: 1 })
})
