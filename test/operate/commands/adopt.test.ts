import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { loadClusterFile } from '../../../src/config/load.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { adoptFrom } from '../../../src/operate/commands/adopt.js'
import { readApplied, readIntended } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { caPath } from '../../../src/pki/cas.js'
import { openPki } from '../../../src/pki/pki.js'
import { exportLeaves } from '../../../src/pki/share-leaves.js'
import { sharedLeavesPath } from '../../../src/render/identity.js'
import { startRun } from '../../../src/run/journal.js'
import { writeReadyKeys } from '../../pki/support/ready.js'
import { named, stacked } from '../../render/support/clusters.js'
import { FakeMachine } from '../../support/fake-machine.js'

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

it('copies the credentials for an external etcd, because the applied file names those of another computer', async () => {
  const firstOperatorDir = join(root, 'first')
  mkdirSync(firstOperatorDir)

  const [caFile, certFile, keyFile] = ['ca', 'cert', 'key'].map((name) =>
    join(firstOperatorDir, name),
  ) as [string, string, string]

  await writeReadyKeys(join(firstOperatorDir, 'pki'))
  const firstPki = await openPki(join(firstOperatorDir, 'pki'))

  // Any certificates and keys.
  const readPem = (name: string): string =>
    readFileSync(caPath(join(firstOperatorDir, 'pki'), name), 'utf8')
  const etcdCredentials = {
    [caFile]: readPem('ca.crt'),
    [certFile]: readPem('front-proxy-ca.crt'),
    [keyFile]: readPem('front-proxy-ca.key'),
  }

  for (const [path, text] of Object.entries(etcdCredentials)) writeFileSync(path, text)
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

  const files = await firstPki.filesFor(cluster, named(cluster, 'cp-1'))
  const applied = {
    v: 1,
    generation: 4,
    at: '2026-01-03T10:00:00Z',
    by: 'anna@desk',
    certificates: '',
    cluster,
  }

  const host = new FakeMachine('cp-1', '10.99.0.21', () => ({
    stdout: `authority x\nname demo\napplied ${JSON.stringify(applied)}\n`,
  }))
  await host.write([
    ...files,
    { path: sharedLeavesPath, content: await exportLeaves(join(firstOperatorDir, 'pki')) },
  ])
  rmSync(caFile)

  const options = { ...startRun(), signal: new AbortController().signal }
  const adopted = await adoptFrom(host, { user: 'root' }, options)
  expect(adopted).toMatchObject({ by: 'anna@desk', generation: 4 })

  const state = getStateDir('demo', 'hosts')
  const loaded = (await loadClusterFile(adopted.file)).cluster
  expect(readFileSync(loaded?.etcd.external?.keyFile ?? '', 'utf8')).toBe(etcdCredentials[keyFile])
  expect((await readApplied(state))?.cluster.etcd).toEqual(loaded?.etcd)

  // The second operator changes no file of the machine.
  const filesAfterAdoption = await (await openPki(state.pki)).filesFor(
    loaded as Cluster,
    named(cluster, 'cp-1'),
  )
  expect(await host.write(filesAfterAdoption)).toEqual([])
})

it('can log in to machines of earlier unfinished changes, but does not count a cluster as in service that never responded', async () => {
  const cluster = stacked()
  await writeReadyKeys(join(root, 'pki'))

  const firstPki = await openPki(join(root, 'pki'))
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
    stdout: `authority x\nname demo\nintended ${JSON.stringify(intended)}\n`,
  }))
  await host.write(await firstPki.filesFor(cluster, named(cluster, 'cp-1')))

  // No host responds.
  writeFileSync(join(root, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

  await adoptFrom(host, { user: 'root' }, { ...startRun(), signal: new AbortController().signal })

  expect(existsSync(getStateDir('demo', 'hosts').served)).toBe(false)
  expect((await readIntended(getStateDir('demo', 'hosts')))?.earlier).toMatchObject([
    { name: 'w-9', ssh: { user: 'root' } },
  ])
})

it('writes the goal of an interrupted change to the cluster file, not an intermediate cluster', async () => {
  const goal = stacked()
  const extraMachine = {
    name: 'cp-9',
    address: '10.99.0.99',
    roles: ['control-plane' as const, 'etcd' as const],
  }

  const cluster = { ...goal, machines: [...goal.machines, extraMachine] }
  await writeReadyKeys(join(root, 'pki'))

  const firstPki = await openPki(join(root, 'pki'))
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
    stdout: `authority x\nname demo\napplied ${JSON.stringify(applied)}\n`,
  }))
  await host.write(await firstPki.filesFor(cluster, named(cluster, 'cp-1')))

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
