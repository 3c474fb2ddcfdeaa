import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { fakeFleet } from '../../src/machine/fake.js'
import type { Cluster } from '../../src/model/cluster.js'
import { findPreviousBalancers } from '../../src/operate/access/balancer-changes.js'
import { createTarget } from '../../src/operate/access/cluster-target.js'
import {
  buildOverlapCluster,
  findMachinesLeavingEarly,
  findPreviousMachines,
} from '../../src/operate/reconcile/machines/previous-machines.js'
import {
  readApplied,
  readIntended,
  readPossibleSpecs,
  readVersionRecord,
  recordApplied,
  recordIntended,
} from '../../src/operate/state/applied.js'
import type { ChangeRecord } from '../../src/operate/state/change-record.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { openPki } from '../../src/pki/pki.js'
import { intendedPath } from '../../src/render/identity.js'
import { changeOf, newStateForEachTest } from './state-root.js'

newStateForEachTest()

const cluster = { ...defaultCluster(), name: 'prod' }

const without = (...names: string[]): Cluster => ({
  ...cluster,
  machines: cluster.machines.filter((machine) => !names.includes(machine.name)),
})

const fleet = fakeFleet(cluster.machines)
const recorded = (some: Cluster) => ({ cluster: some, fleet, state: getStateDir('prod', 'hosts') })
const state = () => getStateDir('prod', 'hosts')

const previous = async (some: Cluster): Promise<string[]> =>
  (await findPreviousMachines(createTarget(some, 'hosts')))?.machines.map(
    (machine) => machine.name,
  ) ?? []

it('a change is known on the hosts before it begins, and its machines leave even if it failed', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)
  await recordIntended(recorded(without('w-2')))
  expect(
    JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord,
  ).toMatchObject({ generation: 1 })
  expect(await previous(without('w-1', 'w-2'))).toEqual(['w-1'])

  await recordApplied(recorded(without('w-2')))
  expect(await readIntended(state())).toBeUndefined()
  expect(await readApplied(state())).toMatchObject({ generation: 1 })

  // w-2 was added, and the change failed.
  await recordIntended(recorded(cluster))
  expect(await readIntended(state())).toMatchObject({ generation: 2 })
  expect(await previous(without('w-2'))).toEqual(['w-2'])
  expect(await previous(cluster)).toEqual([])

  // The previous file is applied again. Other operators must see that as a change.
  await recordIntended(recorded(without('w-2')))
  await recordApplied(recorded(without('w-2')))
  expect(await readApplied(state())).toMatchObject({ generation: 3 })

  await recordIntended(recorded(without('w-2')))
  expect(await readIntended(state())).toBeUndefined()
})

it('machines of several unfinished changes leave until a change completes, also if they are hosts of one machine', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const movedTo = (address: string): Cluster => ({
    ...without('w-2'),
    machines: without('w-2').machines.map((machine) =>
      machine.name === 'w-1' ? { ...machine, address } : machine,
    ),
  })

  await recordIntended(recorded(without('w-2')))
  await recordApplied(recorded(without('w-2')))

  // Adding w-2 fails, and so does its removal.
  await recordIntended(recorded(cluster))
  await recordIntended(recorded(without('w-2')))
  expect(await previous(without('w-2'))).toEqual(['w-2'])

  // The first new host of w-1 cannot be installed, so there is a second one.
  await recordIntended(recorded(movedTo('10.99.0.91')))
  await recordIntended(recorded(movedTo('10.99.0.92')))
  expect(await previous(movedTo('10.99.0.92'))).toEqual(['w-1', 'w-2', 'w-1@10.99.0.91'])
  expect(
    JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord,
  ).toMatchObject({
    earlier: [{ name: 'w-2' }, {}, {}],
  })

  await recordApplied(recorded(movedTo('10.99.0.92')))
  expect(await previous(movedTo('10.99.0.92'))).toEqual([])
  expect(await readApplied(state())).not.toHaveProperty('earlier')
})

it('the load balancers and the endpoint of an interrupted change are known until a change completes', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const moved: Cluster = {
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === 'w-1' ? { ...machine, roles: [...machine.roles, 'balancer'] } : machine,
    ),
  }

  await recordIntended(recorded(cluster))
  await recordApplied(recorded(cluster))
  const previous = async (): Promise<string[]> =>
    findPreviousBalancers(await readPossibleSpecs(state()), cluster).map(
      (balancer) => balancer.name,
    )

  await recordIntended(recorded(moved))
  expect(await previous()).toEqual(['w-1'])

  await recordIntended(recorded(cluster))
  await recordIntended(recorded({ ...cluster, dns: { replicas: 5 } }))
  expect(await previous()).toEqual(['w-1'])
  expect((await readIntended(state()))?.abandoned).toHaveLength(1)

  await recordApplied(recorded(cluster))
  expect([await previous(), await readApplied(state())]).toEqual([
    [],
    expect.not.objectContaining({ abandoned: expect.anything() }),
  ])
})

it('a machine that leaves is reached with the settings that changed for all others in the file', async () => {
  mkdirSync(state().dir, { recursive: true })

  const by = (identityFile: string, some: Cluster): Cluster => ({
    ...some,
    machines: some.machines.map((machine) => ({
      ...machine,
      ssh: { identityFile, ...(machine.name === 'w-2' ? { port: 2222 } : {}) },
    })),
  })

  writeFileSync(state().cluster, JSON.stringify(changeOf(by('/keys/2025', cluster))))
  const found = await findPreviousMachines(createTarget(by('/keys/2026', without('w-2')), 'hosts'))
  expect(found?.machines).toMatchObject([
    { name: 'w-2', ssh: { identityFile: '/keys/2026', port: 2222 } },
  ])
})

it('another operator knows which versions the machines may run after an interrupted upgrade', async () => {
  mkdirSync(state().dir, { recursive: true })
  await openPki(state().pki)

  const [old, next] = ['v1.36.3', 'v1.37.3']
  const at = (kubernetesVersion: string) => recorded({ ...cluster, kubernetesVersion })
  const onHost = async (): Promise<unknown> =>
    (JSON.parse((await fleet.machine('cp-1').read(intendedPath)) ?? '') as ChangeRecord)
      .versionChange

  await recordIntended(at(old))
  await recordApplied(at(old))
  expect(await readVersionRecord(state())).toBeUndefined()

  await recordIntended(at(next))
  expect(await onHost()).toEqual({ from: old, to: next, ended: false })

  // A return to the version of the last completed change is a downgrade, too.
  await recordIntended(at(old))
  expect(await onHost()).toEqual({ from: next, to: old, ended: false })

  await recordIntended(at(next))
  await recordApplied(at(next))
  expect(await readVersionRecord(state())).toEqual({ from: old, to: next, ended: true })

  // Another change keeps the record, which upgrade --back needs.
  await recordIntended({ ...at(next), cluster: { ...without('w-2'), kubernetesVersion: next } })
  expect(await readVersionRecord(state())).toEqual({ from: old, to: next, ended: true })
})

it('a machine that a failed change has added is still new: it is completed before others leave', async () => {
  mkdirSync(state().dir, { recursive: true })
  writeFileSync(state().cluster, JSON.stringify(changeOf(without('w-2'))))
  await recordIntended(recorded(without('w-1')))

  const found = await findPreviousMachines(createTarget(without('w-1'), 'hosts'))
  if (!found) throw new Error('w-1 does not leave')

  const responding = { ...found, responds: async () => true }
  expect(
    (await buildOverlapCluster(createTarget(without('w-1'), 'hosts'), responding))?.machines.map(
      (machine) => machine.name,
    ),
  ).toContain('w-1')
})

it('machines leave before others join if these have their names, or if only a failed change has added them', async () => {
  mkdirSync(state().dir, { recursive: true })
  writeFileSync(state().cluster, JSON.stringify(changeOf(without('w-2'))))
  await recordIntended(recorded(cluster))

  // The host of cp-3 is replaced, w-1 and w-2 are removed, w-3 is added.
  const last = cluster.machines.at(-1)
  if (!last) throw new Error('no machine')

  const staying = without('w-1', 'w-2').machines.map((machine) =>
    machine.name === 'cp-3' ? { ...machine, address: '10.99.0.93' } : machine,
  )
  const desired = {
    ...cluster,
    machines: [...staying, { ...last, name: 'w-3', address: '10.99.0.94' }],
  }
  const found = await findPreviousMachines(createTarget(desired, 'hosts'))
  if (!found) throw new Error('nothing leaves')

  const both = await buildOverlapCluster(createTarget(desired, 'hosts'), {
    ...found,
    responds: async () => true,
  })
  if (!both) throw new Error('nothing joins')

  expect(both.machines.map((machine) => machine.name).slice(-2)).toEqual(['w-3', 'w-1'])
  expect(findMachinesLeavingEarly(both, found)?.machines.map((machine) => machine.name)).toEqual([
    'cp-3',
    'w-2',
  ])
})

it('a lab with scheduled backups can be created, although none of its machines runs yet', async () => {
  const lab = getStateDir('prod', 'lab')
  mkdirSync(lab.dir, { recursive: true })

  const off = fakeFleet(cluster.machines)
  for (const machine of off.fakes.values()) {
    machine.write = () => Promise.reject(new Error('No route to host'))
  }

  const backup = { folder: '/mnt/backups', everyHours: 6, keep: 28, recipients: ['age1'] }
  await recordIntended({ cluster: { ...cluster, backup }, fleet: off, state: lab })
  expect(await readIntended(lab)).toMatchObject({ generation: 1 })
})
