import { X509Certificate } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { renewLeaves } from '../../src/pki/leaves.js'
import { findPki, openPki, type Pki } from '../../src/pki/pki.js'
import { externalEtcd, named, stacked } from '../render/support/clusters.js'
import { getIssuedCertificate, inspectIssuedKubeconfig, issueMachineFiles } from './support/read.js'
import { writeReadyKeys } from './support/ready.js'

const day = 86_400_000
let dir: string

beforeEach(async () => {
  dir = join(await mkdtemp(join(tmpdir(), 'quorate-pki-')), 'state')
})

afterEach(() => rm(join(dir, '..'), { recursive: true, force: true }))

describe('the second run', () => {
  /** More machines would only repeat the same certificates. */
  const small = { ...stacked(), machines: ['cp-1', 'w-1'].map((name) => named(stacked(), name)) }

  const serializeAllFiles = async (pki: Pki, cluster: Cluster): Promise<string> =>
    JSON.stringify(
      await Promise.all(cluster.machines.map((machine) => pki.filesFor(cluster, machine))),
    ) + (await pki.adminKubeconfig(cluster, 'https://x'))

  it('returns the same bytes', async () => {
    const first = await serializeAllFiles(await openPki(dir), small)
    expect(await serializeAllFiles(await openPki(dir), small)).toBe(first)
  })

  it('returns the same bytes to processes that start at the same time', async () => {
    const results = await Promise.all(
      [1, 2, 3, 4].map(async () => serializeAllFiles(await openPki(dir), small)),
    )
    expect(new Set(results).size).toBe(1)
    expect((await readdir(dir)).sort()).toEqual(['authorities', 'leaves'])
  })

  it('issues only the affected certificates again after a change of names', async () => {
    await writeReadyKeys(dir)
    const before = stacked()
    const pki = await openPki(dir)
    const previousFiles = await issueMachineFiles(pki, before, named(before, 'cp-1'))
    const after = stacked({ endpoint: { address: '10.99.0.99', port: 6443 } })
    const currentFiles = await issueMachineFiles(pki, after, named(after, 'cp-1'))
    const changedPaths = [...currentFiles]
      .filter(([path, content]) => previousFiles.get(path) !== content)
      .map(([path]) => path)

    expect(changedPaths).toEqual([
      '/etc/kubernetes/pki/apiserver.crt',
      '/etc/kubernetes/pki/apiserver.key',
    ])
    expect(
      getIssuedCertificate(currentFiles, '/etc/kubernetes/pki/apiserver.crt').checkIP('10.99.0.99'),
    ).toBe('10.99.0.99')
  })

  it('issues certificates again with less than 30 days left, and not with 31', async () => {
    await writeReadyKeys(dir)
    const cluster = stacked()

    const read = async (
      afterDays: number,
      machine = 'cp-1',
      path = '/etc/kubernetes/pki/apiserver.crt',
    ): Promise<string | undefined> =>
      (
        await issueMachineFiles(
          await openPki(dir, { now: () => Date.now() + afterDays * day }),
          cluster,
          named(cluster, machine),
        )
      ).get(path)

    const first = await read(0)
    expect(await read(365 - 31)).toBe(first)
    expect(await read(365 - 29)).not.toBe(first)

    // Nothing on a worker can renew this one.
    const kubelet = ['w-1', '/var/lib/kubelet/pki/kubelet.crt'] as const
    const server = await read(0, ...kubelet)
    expect(await read(9 * 365, ...kubelet)).toBe(server)
    // Issued while the clock was nine years ahead.
    expect(await read(366)).not.toBe(await read(9 * 365))
  })

  it('issues certificates for as long as their CA where nothing renews them', async () => {
    await writeReadyKeys(dir)
    const path = '/etc/kubernetes/pki/apiserver-etcd-client.crt'

    const read = async (cluster: Cluster) => {
      const files = await issueMachineFiles(await openPki(dir), cluster, named(cluster, 'cp-1'))
      return [
        getIssuedCertificate(files, path).validTo,
        getIssuedCertificate(files, '/etc/kubernetes/pki/etcd/ca.crt').validTo,
      ]
    }

    // kubeadm renews this one, and not the same one for separate etcd machines. The second call
    // replaces it.
    const [year, decade] = await read(stacked())
    expect(year).not.toBe(decade)
    expect(await read(externalEtcd())).toEqual([decade, decade])

    const secrets = await (await openPki(dir)).hostedSecrets(externalEtcd())
    const { 'apiserver.crt': server = '', 'apiserver-kubelet-client.crt': client = '' } =
      secrets['kube-apiserver']
    for (const text of [server, client]) {
      expect(new X509Certificate(text).validTo).toBe(
        new X509Certificate(secrets['kube-apiserver']['ca.crt'] ?? '').validTo,
      )
    }
  })

  it('issues all certificates again on request, once', async () => {
    await writeReadyKeys(dir)
    const cluster = stacked()
    const laterMs = Date.now() + 10 * day
    const read = async (nowMs = laterMs): Promise<Map<string, string>> =>
      issueMachineFiles(await openPki(dir, { now: () => nowMs }), cluster, named(cluster, 'cp-1'))

    const before = await read(Date.now())
    expect(await read()).toEqual(before)

    await renewLeaves(dir, laterMs)
    const after = await read()
    const unchangedPaths = [...after]
      .filter(([path, content]) => before.get(path) === content)
      .map(([path]) => path)

    expect(
      unchangedPaths.filter(
        (path) =>
          !/ca\.(crt|key)$|sa\.(key|pub)$|kubelet\.conf$|quorate\/cluster$|patches|backup-server/.test(
            path,
          ),
      ),
    ).toEqual([])
    expect(await read()).toEqual(after)
  })

  it('does not issue certificates again and again after a renewal with a clock in the future', async () => {
    const [cluster, nowMs] = [stacked(), Date.now()]
    const read = async (atMs: number) =>
      issueMachineFiles(await openPki(dir, { now: () => atMs }), cluster, named(cluster, 'w-1'))

    await renewLeaves(dir, nowMs + 400 * day)
    const first = await read(nowMs)
    expect(await read(nowMs + 60_000)).toEqual(first)
  })

  it('issues damaged certificates and those of another CA again', async () => {
    const cluster = stacked()
    const worker = named(cluster, 'w-1')
    const path = join(dir, 'leaves/w-1/kubelet.pem')
    await (await openPki(dir)).filesFor(cluster, worker)

    const original = await readFile(path, 'utf8')
    await writeFile(path, original.slice(0, 200))
    await (await openPki(dir)).filesFor(cluster, worker)

    const second = await readFile(path, 'utf8')
    expect(second).not.toBe(original)

    const otherDir = join(dir, '..', 'other')
    await (await openPki(otherDir)).filesFor(cluster, worker)
    await writeFile(path, await readFile(join(otherDir, 'leaves/w-1/kubelet.pem')))
    await (await openPki(dir)).filesFor(cluster, worker)

    const third = new X509Certificate(await readFile(path, 'utf8'))
    const ca = new X509Certificate(await readFile(join(dir, 'authorities/ca.crt'), 'utf8'))
    expect(third.verify(ca.publicKey)).toBe(true)
  })
})

describe('stored keys', () => {
  it('are readable only by their owner', async () => {
    const cluster = stacked()
    await (await openPki(dir)).filesFor(cluster, named(cluster, 'cp-1'))
    for (const entry of ['.', ...(await readdir(dir, { recursive: true }))]) {
      const info = await stat(join(dir, entry))
      expect((info.mode & 0o777).toString(8), entry).toBe(info.isDirectory() ? '700' : '600')
    }
  })

  it('are read by a plan without writing', async () => {
    const cluster = stacked()
    expect(await findPki(dir)).toBeUndefined()

    await openPki(dir)
    const before = await readdir(dir, { recursive: true })
    const storedPki = await findPki(dir)
    expect(await storedPki?.filesFor(cluster, named(cluster, 'cp-1'))).toBeUndefined()
    expect((await storedPki?.adminTls())?.cert).toContain('BEGIN CERTIFICATE')
    expect(await readdir(dir, { recursive: true })).toEqual(before)

    const issued = await (await openPki(dir)).filesFor(cluster, named(cluster, 'cp-1'))
    expect(await (await findPki(dir))?.filesFor(cluster, named(cluster, 'cp-1'))).toEqual(issued)
  })

  it.each([340, 400])(
    'are sufficient for read-only commands after %i days, without writing',
    async (days) => {
      await writeReadyKeys(dir)
      const cluster = stacked()
      const pki = await openPki(dir)

      await Promise.all([
        pki.adminTls(),
        pki.etcdTls(),
        pki.adminKubeconfig(cluster, 'https://x'),
        pki.filesFor(cluster, named(cluster, 'cp-1')),
      ])

      const before = await readFile(join(dir, 'leaves/operator/api.pem'), 'utf8')
      const now = Date.now() + days * day
      const later = await findPki(dir, { now: () => now })
      for (const { cert } of [await later?.adminTls(), await later?.etcdTls()].flatMap(
        (tls) => tls ?? [],
      )) {
        expect(Date.parse(new X509Certificate(cert).validTo)).toBeGreaterThan(now)
      }

      expect(inspectIssuedKubeconfig(await later?.adminKubeconfig(cluster, 'https://x')).user).toBe(
        'kubernetes-admin',
      )
      expect(
        await later?.filesFor(cluster, named(cluster, 'cp-1')),
        'certificates of machines are for apply to renew',
      ).toBeUndefined()
      expect(await readFile(join(dir, 'leaves/operator/api.pem'), 'utf8')).toBe(before)
    },
  )

  it('are listed with their remaining days, earliest expiry first', async () => {
    const cluster = stacked()
    const pki = await openPki(dir)
    await pki.filesFor(cluster, named(cluster, 'w-1'))

    const list = await pki.expiry()
    expect(list.map((entry) => entry.name).sort()).toEqual([
      'ca',
      'etcd/ca',
      'front-proxy-ca',
      'w-1/kubelet',
      'w-1/kubelet-client',
    ])
    expect(list[0]?.daysLeft).toBe(364)
    expect(list.at(-1)?.daysLeft).toBe(3649)

    const later = await (await openPki(dir, { now: () => Date.now() + 400 * day })).expiry()
    expect(later[0]?.daysLeft).toBe(-36)
  })

  it('are rejected if the CAs are damaged, and never created again', async () => {
    await openPki(dir)
    await writeFile(join(dir, 'authorities/ca.key'), 'nonsense')
    await expect(openPki(dir)).rejects.toMatchObject({ problem: { code: 'Q7001' } })

    await rm(join(dir, 'authorities/ca.key'))
    await expect(openPki(dir)).rejects.toMatchObject({ problem: { code: 'Q7001' } })
  })

  it('cause a problem if nothing can be written', async () => {
    await writeFile(dir, 'a file where the directory should be')
    await expect(openPki(dir)).rejects.toMatchObject({ problem: { code: 'Q7002' } })
  })
})
