import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { loadClusterFile } from '../../src/config/load.js'
import { FakeMachine } from '../../src/machine/fake.js'
import type { Cluster } from '../../src/model/cluster.js'
import { adoptFrom } from '../../src/operate/commands/adopt.js'
import { readApplied, readIntended } from '../../src/operate/state/applied.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { caPath } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { exportLeaves } from '../../src/pki/share-leaves.js'
import { sharedLeavesPath } from '../../src/render/identity.js'
import { startRun } from '../../src/run/journal.js'
import { writeReadyKeys } from '../pki/ready.js'
import { named, stacked } from '../render/clusters.js'

let root = ''

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-adopt-'))
  vi.stubEnv('QUORATE_STATE', join(root, 'second'))
  vi.spyOn(process, 'cwd').mockReturnValue(root)
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(root, { recursive: true, force: true })
})

it('copies the credentials for your own etcd, because the applied file names those of another computer', async () => {
  const own = join(root, 'first')
  mkdirSync(own)

  const [caFile, certFile, keyFile] = ['ca', 'cert', 'key'].map((name) => join(own, name)) as [
    string,
    string,
    string,
  ]

  await writeReadyKeys(join(own, 'pki'))
  const first = await openPki(join(own, 'pki'))

  // Any certificates and keys.
  const pem = (name: string): string => readFileSync(caPath(join(own, 'pki'), name), 'utf8')
  const yours = {
    [caFile]: pem('ca.crt'),
    [certFile]: pem('front-proxy-ca.crt'),
    [keyFile]: pem('front-proxy-ca.key'),
  }

  for (const [path, text] of Object.entries(yours)) writeFileSync(path, text)
  const base = stacked({
    etcd: { external: { endpoints: ['https://10.99.0.200:2379'], caFile, certFile, keyFile } },
  })

  const cluster: Cluster = {
    ...base,
    machines: base.machines.map((machine) => ({
      ...machine,
      roles: machine.roles.filter((role) => role !== 'etcd'),
    })),
  }

  const files = await first.filesFor(cluster, named(cluster, 'cp-1'))
  const applied = {
    v: 1,
    generation: 4,
    at: '2026-01-03T10:00:00Z',
    by: 'anna@desk',
    certificates: '',
    cluster,
  }

  const host = new FakeMachine('cp-1', '10.99.0.21', () => ({
    stdout: `CA x\nname demo\napplied ${JSON.stringify(applied)}\n`,
  }))
  await host.write([
    ...files,
    { path: sharedLeavesPath, content: await exportLeaves(join(own, 'pki')) },
  ])
  rmSync(caFile)

  const options = { ...startRun(), signal: new AbortController().signal }
  const adopted = await adoptFrom(host, { user: 'root' }, options)
  expect(adopted).toMatchObject({ by: 'anna@desk', generation: 4 })

  const state = getStateDir('demo', 'hosts')
  const loaded = (await loadClusterFile(adopted.file)).cluster
  expect(readFileSync(loaded?.etcd.external?.keyFile ?? '', 'utf8')).toBe(yours[keyFile])
  expect((await readApplied(state))?.cluster.etcd).toEqual(loaded?.etcd)

  // The second operator changes no file of the machine.
  const same = await (await openPki(state.pki)).filesFor(loaded as Cluster, named(cluster, 'cp-1'))
  expect(await host.write(same)).toEqual([])
})

it('can log in to machines of earlier unfinished changes, but does not count a cluster as in service that never answered', async () => {
  const cluster = stacked()
  await writeReadyKeys(join(root, 'pki'))

  const first = await openPki(join(root, 'pki'))
  const earlier = [{ name: 'w-9', address: '10.99.0.99', roles: ['worker'] }]
  const intended = {
    v: 1,
    generation: 1,
    at: '2026-01-03T10:00:00Z',
    by: 'anna@desk',
    certificates: '',
    cluster,
    earlier,
  }

  const host = new FakeMachine('cp-1', '10.99.0.21', () => ({
    stdout: `CA x\nname demo\nintended ${JSON.stringify(intended)}\n`,
  }))
  await host.write(await first.filesFor(cluster, named(cluster, 'cp-1')))

  // No host responds.
  writeFileSync(join(root, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

  await adoptFrom(host, { user: 'root' }, { ...startRun(), signal: new AbortController().signal })
  expect(existsSync(getStateDir('demo', 'hosts').served)).toBe(false)
  expect((await readIntended(getStateDir('demo', 'hosts')))?.earlier).toMatchObject([
    { name: 'w-9', ssh: { user: 'root' } },
  ])
})

it('gets the file of an interrupted change, not the cluster of one of its parts', async () => {
  const goal = stacked()
  const extra = {
    name: 'cp-9',
    address: '10.99.0.99',
    roles: ['control-plane' as const, 'etcd' as const],
  }

  const cluster = { ...goal, machines: [...goal.machines, extra] }
  await writeReadyKeys(join(root, 'pki'))

  const first = await openPki(join(root, 'pki'))
  const applied = {
    v: 1,
    generation: 2,
    at: '2026-01-03T10:00:00Z',
    by: 'anna@desk',
    certificates: '',
    cluster,
    goal,
  }

  const host = new FakeMachine('cp-1', '10.99.0.21', () => ({
    stdout: `CA x\nname demo\napplied ${JSON.stringify(applied)}\n`,
  }))
  await host.write(await first.filesFor(cluster, named(cluster, 'cp-1')))

  const { file } = await adoptFrom(
    host,
    { user: 'root' },
    { ...startRun(), signal: new AbortController().signal },
  )

  expect((await loadClusterFile(file)).cluster?.machines.map(({ name }) => name)).toEqual(
    goal.machines.map(({ name }) => name),
  )
  // The additional machine leaves when the file is applied.
  expect(
    (await readApplied(getStateDir('demo', 'hosts')))?.cluster.machines.map(({ name }) => name),
  ).toContain('cp-9')
})
