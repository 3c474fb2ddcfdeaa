import { randomBytes } from 'node:crypto'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { shrinkSnapshot } from '../../src/backup/shrink.js'
import { defaults } from '../../src/config/defaults.js'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import { localScratchRunner } from '../../src/machine/scratch-runner.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { backupBeforeChange } from '../../src/operate/backup/save-backup.js'
import { verifyBackup } from '../../src/operate/commands/backup.js'
import { openBackup } from '../../src/operate/commands/open-backup.js'
import { writeApplied } from '../../src/operate/state/applied.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { readCertificate } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { demo as baseCluster } from '../support/demo.js'

// A raw snapshot is read with the etcd of the cluster's bundle. That of another version would be
// compiled first.
const demo = { ...baseCluster, kubernetesVersion: defaults.kubernetesVersion }
const binary = etcdBinary()
const binDir = dirname(binary ?? '')

const withScratchRunner = localScratchRunner({
  etcd: join(binDir, 'etcd'),
  etcdutl: join(binDir, 'etcdutl'),
})

const root = mkdtempSync(join(tmpdir(), 'quorate-restored-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))

const getErrorCode = (work) =>
  work.then(
    () => 'no error',
    (error) => error.problem?.code ?? String(error),
  )

describe.skipIf(!binary)('the snapshot of a real member that is full', () => {
  const quota = 8 * 1024 ** 2
  const path = join(root, 'full.db')

  const startFullCluster = async (getKey) => {
    const cluster = await EtcdCluster.start(binary, 1, [
      '--quota-backend-bytes',
      String(quota),
      '--backend-batch-limit',
      '1',
    ])

    onTestFinished(() => cluster.stop())

    const write = async () => {
      for (let n = 0; n < 2000; n++) await cluster.client(0).put(getKey(n), randomBytes(50_000))
    }

    await expect(write()).rejects.toMatchObject({ codeName: 'RESOURCE_EXHAUSTED' })

    await cluster.client(0).snapshot(path)
    return cluster
  }

  /** Replaces the data of the member with the snapshot, as a restore does. */
  const restore = async (cluster) => {
    await cluster.kill(0)
    const [{ name, peerUrl }] = cluster.members
    const [data_dir, staging] = [name, 'staging'].map((entry) => join(cluster.directory, entry))
    rmSync(data_dir, { recursive: true })
    for (const directory of [data_dir, staging]) mkdirSync(directory, { recursive: true })
    copyFileSync(path, join(staging, 'etcd.db'))
    for (const file of ['id', 'raise']) writeFileSync(join(staging, file), '1000000')

    const script = guestScript('etcd/initialise.sh', {
      data_dir,
      name,
      peer_url: peerUrl,
      members: `${name}=${peerUrl}`,
      token: 't',
      staging,
    })

    await runProcess(['sh'], { stdin: `PATH=${binDir}:$PATH\n${script}` })
    cluster.restart(0)
    await expect.poll(() => getErrorCode(cluster.client(0).range('any'))).toBe('no error')
  }

  it('restores to a member that accepts writes at once, if old revisions filled the quota', async () => {
    const cluster = await startFullCluster((n) => `/registry/${n % 10}`)
    const listObjects = async () =>
      (await cluster.client(0).range('/registry/', { prefix: true })).kvs
    const before = await listObjects()
    await restore(cluster)

    await expect(cluster.client(0).put('new', 'x')).rejects.toMatchObject({
      codeName: 'RESOURCE_EXHAUSTED',
    })

    await shrinkSnapshot({ name: 'full', path, withScratchRunner }, quota)
    await restore(cluster)
    for (let n = 0; n < 20; n++) await cluster.client(0).put('new', randomBytes(50_000))
    expect(await listObjects()).toEqual(before)
    expect((await cluster.client(0).status()).alarms).toEqual([])
  })

  it('is refused only if the objects leave no room without their free pages', async () => {
    const cluster = await startFullCluster((n) => `/registry/${n}`)
    // Whether the free pages are enough differs between runs, so the first quota is certainly too
    // small.
    expect(
      await getErrorCode(shrinkSnapshot({ name: 'full', path, withScratchRunner }, quota / 2)),
    ).toBe(problemCodes['snapshot-too-large'])
    expect(readdirSync(root)).toEqual(['full.db'])

    const outcome = await getErrorCode(
      shrinkSnapshot({ name: 'full', path, withScratchRunner }, quota),
    )
    if (outcome === problemCodes['snapshot-too-large']) return

    expect(outcome).toBe('no error')

    await restore(cluster)
    await cluster.client(0).put('new', 'x')
  })
})

describe.skipIf(!binary)('restore opens', () => {
  let cluster: EtcdCluster
  const events = []
  const options = { emit: (event) => events.push(event), signal: new AbortController().signal }
  const state = () => getStateDir('demo', 'hosts')
  const rootCa = '/registry/configmaps/kube-system/kube-root-ca.crt'
  const secret = 'the password of the database'

  const save = async (path) => (await cluster.client(0).snapshot(path)).path

  const open = async (path, file) => {
    const backup = await openBackup(path, file, options)
    const data = readFileSync(backup.snapshotPath)
    await backup.discard()
    return { ...backup, data }
  }

  beforeAll(async () => {
    vi.stubEnv('QUORATE_STATE', root)
    // Nothing listens at these addresses.
    const machines = demo.machines.map((machine, i) => ({
      ...machine,
      address: `127.77.0.${i + 2}`,
    }))
    const [version] = /3\.\d+/.exec((await runProcess([binary, '--version'])).stdout)

    const appliedCluster = {
      ...demo,
      etcd: { version },
      machines,
      endpoint: { ...demo.endpoint, address: '127.77.0.1' },
    }

    writeFileSync(join(root, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 })
    vi.stubEnv('PATH', `${root}:${process.env.PATH}`)
    await Promise.all(['demo', 'other'].map((name) => openPki(getStateDir(name, 'hosts').pki)))

    await writeApplied(state(), {
      v: 1,
      generation: 1,
      at: '',
      by: '',
      certificates: '',
      cluster: appliedCluster,
    })

    cluster = await EtcdCluster.start(binary, 1)
    await cluster.client(0).put('/registry/secrets/default/one', secret)
    await cluster.client(0).put(rootCa, `k8s\0\n${await readCertificate(state().pki)}`)
  })

  afterAll(async () => {
    vi.unstubAllEnvs()
    await cluster?.stop()
  })

  it('the backup from before a change, which is encrypted', async () => {
    const ctx = { ...options, etcd: [{ machine: 'cp-1', client: cluster.client(0) }] }
    const path = await backupBeforeChange({ cluster: demo, state: state(), ctx }, 'before-v1.37.3')
    expect(readFileSync(path, 'latin1')).toMatch(/^age-encryption.org\/v1\n/)
    expect([readFileSync(path).includes(secret), statSync(path).mode & 0o777]).toEqual([
      false,
      0o600,
    ])
    expect(readdirSync(state().dir).filter((name) => name.startsWith('backup'))).toEqual([])

    const backup = await open(path)
    expect([backup.cluster, backup.manifest.etcd.objects, backup.data.includes(secret)]).toEqual([
      'demo',
      2,
      true,
    ])
  })

  it('the raw snapshot of an earlier upgrade, and others with the name of their cluster', async () => {
    mkdirSync(join(state().dir, 'snapshots'), { recursive: true })
    const upgradeSnapshot = await save(join(state().dir, 'snapshots', 'before-v1.37.3.db'))
    const backup = await open(upgradeSnapshot)
    expect(backup).toMatchObject({
      cluster: 'demo',
      manifest: { etcd: { objects: 2, revision: 3 } },
    })
    expect(backup.data.equals(readFileSync(upgradeSnapshot))).toBe(true)

    const path = join(root, 'by-etcdctl.db')
    const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map((name) =>
      join(cluster.directory, name),
    )

    const access = [
      `--endpoints=https://${cluster.client(0).endpoint}`,
      `--cacert=${ca}`,
      `--cert=${cert}`,
      `--key=${key}`,
    ]

    await runProcess([join(binDir, 'etcdctl'), ...access, 'snapshot', 'save', path])
    expect(await getErrorCode(open(path))).toBe(problemCodes['snapshot-needs-cluster'])
    expect((await open(path, 'demo')).manifest.etcd.objects).toBe(2)
    expect(await getErrorCode(verifyBackup(path, {}))).toBe(problemCodes['snapshot-is-no-backup'])
  })

  it('no snapshot that is damaged, too new or of another cluster', async () => {
    const path = await save(join(root, 'bad.db'))
    const snapshot = readFileSync(path)
    for (const damaged of [
      snapshot.subarray(0, -32),
      Buffer.concat([snapshot.subarray(0, -1), Buffer.from([snapshot.at(-1) ^ 1])]),
    ]) {
      writeFileSync(path, damaged)
      expect(await getErrorCode(open(path, 'demo'))).toBe(problemCodes['backup-damaged'])
    }

    await cluster
      .client(0)
      .put('/registry/configmaps/kube-system/kubeadm-config', 'k8s\0\nkubernetesVersion: v1.99.0\n')
    expect(await getErrorCode(open(await save(path), 'demo'))).toBe(
      problemCodes['backup-version-unsupported'],
    )

    await cluster
      .client(0)
      .put(rootCa, `k8s\0\n${await readCertificate(getStateDir('other', 'hosts').pki)}`)
    expect(await getErrorCode(open(await save(path), 'demo'))).toBe(
      problemCodes['snapshot-of-another-cluster'],
    )
    expect(readdirSync(root).filter((name) => name.startsWith('restore'))).toEqual([])
  })
})
