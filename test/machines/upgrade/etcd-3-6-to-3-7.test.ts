import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import { startWriter } from '../../support/lab/writer.js'

/** All tests use the same cluster, and each needs the one before. */
const name = 't-etcd-versions'
const lab = clusters(name)
const { ok, run, ssh, kubectl } = lab

const controlPlanes = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer']),
)

const withEtcd = (version: string) =>
  lab.file(name, {
    etcd: { version },
    machines: [...controlPlanes, machine('w-1', 31, ['worker'])],
  })

const path = withEtcd('3.6')

const readVersions = () =>
  Promise.all(
    controlPlanes.map(
      async (host) => /etcd_cluster_version.*"(.+)"} 1/.exec(await readMetrics(host.name))?.[1],
    ),
  )

const readMetrics = (host: string) => ssh(path, host, 'curl -sf http://127.0.0.1:2381/metrics')

const listMarks = async () =>
  (await kubectl(path, 'get', 'configmaps', '-o', 'name')).out.match(/(?<=mark-).*/g)

const createMark = (label: string) => kubectl(path, 'create', 'configmap', `mark-${label}`)

beforeAll(async () => {
  await ok(['up', path])
  await createMark('before')
})

it('goes from 3.6 to 3.7 without a failed write, also if it is killed between its members', async () => {
  const writer = await startWriter(lab, path, '10.99.0.10')
  const isRestart = started('control-plane/start/')
  let restarts = 0
  await lab.killedAt(['up', withEtcd('3.7')], (event) => isRestart(event) && ++restarts === 2)
  await lab.upTwice(path)

  expect((await writer.stop()).filter((line) => line.startsWith('failed'))).toEqual([])
  await expect.poll(readVersions, { timeout: 30_000 }).toEqual(['3.7', '3.7', '3.7'])
})

it('is not downgraded, not even by a restore', async () => {
  const backup = JSON.parse(
    (await ok(['backup', 'create', path, '--to', lab.cwd, '-o', 'json'])).out,
  )
  expect(backup.manifest.versions.etcd).toMatch(/^3\.7\./)

  const [preUpgradeBackup] = readdirSync(lab.state, { recursive: true }).filter((file) =>
    /before-etcd-3\.7.*age$/.test(file),
  )
  for (const args of [['up'], ['restore', join(lab.state, preUpgradeBackup), '--yes', name]]) {
    expect((await run([...args, withEtcd('3.6')])).err).toContain(
      problemCodes['etcd-version-not-possible'],
    )
  }

  await createMark('later')
  await ok(['restore', join(lab.state, preUpgradeBackup), '--yes', name])
  expect(await listMarks()).toEqual(['before'])

  await lab.settled(withEtcd('3.7'))
})

it('recovers from the last member, and is restored from a backup of its own', async () => {
  await createMark('recovered')
  const wipeMember =
    'systemctl stop kubelet; kill -KILL $(pidof etcd); rm -rf /var/lib/etcd/member; systemctl start kubelet'
  await Promise.all(['cp-2', 'cp-3'].map((host) => ssh(path, host, wipeMember)))
  await ok(['recover', path, '--yes', name])

  expect(await listMarks()).toEqual(['before', 'recovered'])

  const backup = JSON.parse(
    (await ok(['backup', 'create', path, '--to', lab.cwd, '-o', 'json'])).out,
  )
  await createMark('later')
  await ok(['restore', join(lab.cwd, backup.name), '--yes', name])

  expect(await listMarks()).toEqual(['before', 'recovered'])

  await ok(['check', path])
  await expect.poll(readVersions, { timeout: 30_000 }).toEqual(['3.7', '3.7', '3.7'])
})
