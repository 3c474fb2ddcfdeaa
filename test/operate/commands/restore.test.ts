import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { createEncrypter } from '../../../src/backup/keys.js'
import { openBackupLocation } from '../../../src/backup/location.js'
import { backupName, type Manifest } from '../../../src/backup/manifest.js'
import { packBackup } from '../../../src/backup/pack.js'
import { renderRestoreWarning } from '../../../src/cli/commands/restore.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { problemError } from '../../../src/model/problem.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findUnreachableOptionalHosts } from '../../../src/operate/backup/unreachable-hosts.js'
import { openBackup } from '../../../src/operate/commands/open-backup.js'
import { getRevisionBump, restore } from '../../../src/operate/commands/restore.js'
import type { ApplyOptions } from '../../../src/operate/options.js'
import { createHostsProvider } from '../../../src/operate/provider/hosts.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import type { ChangeRecord } from '../../../src/operate/state/change-record.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { exportCAs, readCertificate } from '../../../src/pki/cas.js'
import { openPki } from '../../../src/pki/pki.js'
import { caDigest } from '../../../src/render/identity.js'
import { startRun } from '../../../src/run/journal.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-restore-'))

const options: ApplyOptions = {
  ...startRun(),
  signal: new AbortController().signal,
  source: 'auto',
}

const snapshot = Buffer.from('a snapshot')

const applied: ChangeRecord = {
  v: 1,
  generation: 1,
  at: '',
  by: '',
  certificates: '',
  cluster: { ...demo, name: 'known' },
}

beforeAll(async () => {
  vi.stubEnv('QUORATE_STATE', root)
  writeFileSync(join(root, 'etcd.db'), snapshot)
  await Promise.all(['known', 'earlier'].map((name) => openPki(getStateDir(name, 'hosts').pki)))
  await writeApplied(getStateDir('known', 'hosts'), applied)
})

afterAll(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true, force: true })
})

/** Backs up a cluster called `cluster` with the CAs of the cluster `from`. Returns the path. */
const writeBackup = async (
  cluster: string,
  from: string,
  versions: Partial<Manifest['versions']> = {},
  records: { applied?: Partial<Cluster>; unfinished?: Partial<Cluster> } = {},
): Promise<string> => {
  const cas = await exportCAs(getStateDir(from, 'hosts').pki)

  const record = (generation: number, changes?: Partial<Cluster>): string =>
    JSON.stringify({
      ...applied,
      generation,
      by: 'ann@desk',
      at: '2026-12-16T10:15:02Z',
      cluster: { ...demo, ...changes, name: cluster },
    })

  const texts = {
    'applied.json': record(1, records.applied),
    ...(records.unfinished ? { 'intended.json': record(2, records.unfinished) } : {}),
  }

  const computeDigest = (bytes: Buffer) => ({
    bytes: bytes.length,
    sha256: createHash('sha256').update(bytes).digest('hex'),
  })

  const manifest: Manifest = {
    v: 1,
    cluster,
    authority: caDigest(cas['ca.crt'] ?? ''),
    at: '2026-12-17T10:15:02.000Z',
    place: 'hosts',
    versions: { quorate: '0.1.0', kubernetes: 'v1.36.3', etcd: '3.6.16', ...versions },
    etcd: { revision: 5, hash: 'ff', compactRevision: 1, objects: 3, machine: 'cp-1' },
    files: {
      'applied.json': computeDigest(Buffer.from(texts['applied.json'])),
      'etcd.db': computeDigest(snapshot),
    },
  }

  const { encrypter } = await createEncrypter({}, root)
  const name = backupName(manifest)
  await openBackupLocation(root).write(
    name,
    await packBackup(manifest, texts, join(root, 'etcd.db'), encrypter),
  )
  return join(root, name)
}

const captureErrorCode = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error) => error.problem?.code ?? String(error),
  )

const listDecryptedFiles = (): string[] =>
  readdirSync(root).filter((name) => name.startsWith('restore'))

it('an interrupted restore to new machines continues there, without the file', async () => {
  const machines = demo.machines.map((machine) => ({
    ...machine,
    address: machine.address.replace('10.99', '10.98'),
  }))
  const state = getStateDir('moved', 'hosts')

  mkdirSync(state.dir)
  await writeApplied(state, applied)
  await writeIntended(state, {
    ...applied,
    generation: 2,
    cluster: { ...demo, name: 'moved', machines },
  })

  const openedBackup = await openBackup(await writeBackup('moved', 'earlier'), undefined, options)
  await openedBackup.discard()
  rmSync(state.dir, { recursive: true })

  expect(openedBackup.target.cluster.machines).toEqual(machines)
})

describe('a cluster that is known only from its backup', () => {
  const readClusterFromBackup = async (...args: Parameters<typeof writeBackup>) => {
    const notes: unknown[] = []
    const emit: ApplyOptions['emit'] = (body) => notes.push(body)
    const openedBackup = await openBackup(await writeBackup(...args), undefined, {
      ...options,
      emit,
    })
    await openedBackup.discard()

    return { ...openedBackup.target.cluster, notes: JSON.stringify(notes) }
  }

  it('is restored as after its last completed change, but with the version of an unfinished upgrade', async () => {
    const [firstMachine] = demo.machines
    const unfinished = {
      kubernetesVersion: 'v1.37.3',
      machines: firstMachine ? [firstMachine] : [],
    }
    const cluster = await readClusterFromBackup('new', 'earlier', {}, { unfinished })

    expect([cluster.kubernetesVersion, cluster.machines]).toEqual(['v1.37.3', demo.machines])
    expect(cluster.notes).toContain(
      'the change by ann@desk from 2026-12-16 10:15 UTC was not completed',
    )
    expect((await readClusterFromBackup('new', 'earlier')).notes).toBe('[]')
  })

  it('is reached with the local SSH files if those of the other computer are missing', async () => {
    const ssh = {
      user: 'root',
      identityFile: join(root, 'etcd.db'),
      knownHostsFile: '/nowhere/known_hosts',
    }

    const { machines } = await readClusterFromBackup(
      'new',
      'earlier',
      {},
      { applied: { machines: demo.machines.map((machine) => ({ ...machine, ssh })) } },
    )

    expect(machines[0]?.ssh).toEqual({ user: 'root', identityFile: ssh.identityFile })
  })

  it('gets the version that wrote the data, also if it is not pinned', async () => {
    const versions = { kubernetes: 'v1.36.1' }
    expect(
      (
        await readClusterFromBackup('new', 'earlier', versions, {
          applied: { kubernetesVersion: 'v1.36.1' },
        })
      ).kubernetesVersion,
    ).toBe('v1.36.1')
  })
})

it('a restore leaves out workers and load balancers that do not respond, but no machine with the data of the cluster', async () => {
  let nowMs = 0
  const clock = { nowMs: () => nowMs, sleep: async (ms: number) => (nowMs += ms) }
  const unreachable = ['w-1', 'lb-2', 'cp-1']
  const fleet = fakeFleet(demo.machines, (_, { name }) => {
    if (unreachable.includes(name)) throw problemError('ssh-connection-failed')
    return {}
  })

  expect(
    await findUnreachableOptionalHosts(
      { cluster: demo, fleet, provider: createHostsProvider(fleet) },
      clock,
    ),
  ).toEqual(['lb-2', 'w-1'])
})

it('a restored cluster begins above every revision that clients have seen', () => {
  const etcd = { revision: 500, hash: '', compactRevision: 1, objects: 1, machine: 'cp-1' }

  const getFirstRevision = (revision: number, nowMs: number, present?: number): number => {
    const liveState =
      present === undefined ? {} : { present: { revision: present, objects: 1, machine: 'cp-1' } }
    return (
      revision +
      getRevisionBump(
        { manifest: { etcd: { ...etcd, revision } } as Manifest, ...liveState },
        nowMs,
      )
    )
  }

  const nowMs = Date.now()
  const firstRevision = getFirstRevision(500, nowMs)
  // The same backup is restored again a minute later. Meanwhile, there were 50,000 writes.
  expect(getFirstRevision(500, nowMs + 60_000)).toBeGreaterThan(firstRevision + 50_000)
  expect(getFirstRevision(500, nowMs, firstRevision + 50_000)).toBeGreaterThan(
    firstRevision + 50_000,
  )
  // The clock of this computer is wrong.
  expect(getFirstRevision(firstRevision, 0)).toBeGreaterThan(firstRevision)
  expect(Number.isSafeInteger(firstRevision)).toBe(true)
})

it('a restore to another version of Kubernetes shows it before the user confirms', () => {
  const manifest = {
    at: '',
    etcd: { objects: 1, revision: 1 },
    versions: { kubernetes: 'v1.36.3' },
  } as Manifest

  const renderWarning = (kubernetesVersion: string): string =>
    renderRestoreWarning({
      name: 'backup',
      cluster: 'demo',
      manifest,
      target: { cluster: { ...demo, kubernetesVersion } },
    }).join('\n')

  expect(renderWarning('v1.36.3')).not.toContain('v1.36.3')
  expect(renderWarning('v1.37.3')).toContain('will run Kubernetes v1.37.3')
})

describe('a restore is refused before any change', () => {
  it('if the backup is of another cluster, or of a previous one with the same name', async () => {
    const code = problemCodes['backup-of-another-cluster']
    expect(
      await captureErrorCode(openBackup(await writeBackup('known', 'earlier'), undefined, options)),
    ).toBe(code)

    const file = join(root, 'known.yaml')
    const machine =
      '{ name: m, address: 10.9.0.2, roles: [control-plane, etcd, balancer], ssh: { user: root } }'
    const spec = `spec: { endpoint: { address: 10.9.0.1 }, machines: [${machine}] }`
    writeFileSync(
      file,
      `apiVersion: quorate.dev/v1alpha1\nkind: Cluster\nmetadata: { name: known }\n${spec}\n`,
    )

    expect(
      await captureErrorCode(openBackup(await writeBackup('other', 'earlier'), file, options)),
    ).toBe(code)
    expect(listDecryptedFiles()).toEqual([])
  })

  it('if a newer or much older version of etcd or Kubernetes wrote the data', async () => {
    const code = problemCodes['backup-version-unsupported']
    for (const versions of [{ etcd: '3.9.0' }, { etcd: '3.4.0' }, { kubernetes: 'v1.99.0' }]) {
      expect(
        await captureErrorCode(
          openBackup(await writeBackup('new', 'earlier', versions), undefined, options),
        ),
      ).toBe(code)
    }
    expect(listDecryptedFiles()).toEqual([])
  })

  it('if machines that are not in the file would continue the previous cluster', async () => {
    const state = getStateDir('known', 'hosts')
    writeFileSync(state.served, '')

    // Every host responds and belongs to the cluster.
    const digest = caDigest((await readCertificate(state.pki)) ?? '')
    writeFileSync(join(root, 'ssh'), `#!/bin/sh\ncat > /dev/null\necho authority ${digest}\n`, {
      mode: 0o755,
    })
    vi.stubEnv('PATH', `${root}:${process.env.PATH}`)

    const code = problemCodes['machines-not-in-file']
    expect(
      await captureErrorCode(
        openBackup(await writeBackup('known', 'known'), join(root, 'known.yaml'), options),
      ),
    ).toBe(code)

    rmSync(state.served)
  })

  it('if the name of the cluster was not typed', async () => {
    for (const confirmation of [undefined, 'known', '']) {
      const openedBackup = await openBackup(await writeBackup('new', 'earlier'), undefined, options)
      expect(listDecryptedFiles()).toHaveLength(1)
      expect(await captureErrorCode(restore(openedBackup, confirmation, options))).toBe(
        problemCodes['name-not-confirmed'],
      )
      expect(listDecryptedFiles()).toEqual([])
    }

    expect(readdirSync(join(root, 'clusters')).sort()).toEqual(['earlier', 'known'])
  })
})
