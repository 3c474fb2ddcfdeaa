import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { openPki } from '../../src/pki/pki.js'
import { externalEtcd, named, stacked } from '../render/support/clusters.js'
import { getIssuedCertificate, inspectIssuedKubeconfig, issueMachineFiles } from './support/read.js'

const day = 86_400_000
/** Issuing takes most of the time, so all tests read the same files. */
let dir: string

beforeAll(async () => {
  dir = join(await mkdtemp(join(tmpdir(), 'quorate-pki-')), 'state')
})

afterAll(() => rm(join(dir, '..'), { recursive: true, force: true }))

describe('files of a machine', () => {
  it('contain the same for a control plane as those of kubeadm', async () => {
    const cluster = stacked()
    const files = await issueMachineFiles(await openPki(dir), cluster, named(cluster, 'cp-1'))
    expect([...files.keys()]).toEqual([
      '/etc/kubernetes/admin.conf',
      '/etc/kubernetes/controller-manager.conf',
      '/etc/kubernetes/kubelet.conf',
      '/etc/kubernetes/patches/etcd-files+strategic.yaml',
      '/etc/kubernetes/patches/kube-apiserver-files+strategic.yaml',
      '/etc/kubernetes/patches/kube-controller-manager-files+strategic.yaml',
      '/etc/kubernetes/pki/apiserver-etcd-client.crt',
      '/etc/kubernetes/pki/apiserver-etcd-client.key',
      '/etc/kubernetes/pki/apiserver-kubelet-client.crt',
      '/etc/kubernetes/pki/apiserver-kubelet-client.key',
      '/etc/kubernetes/pki/apiserver.crt',
      '/etc/kubernetes/pki/apiserver.key',
      '/etc/kubernetes/pki/ca.crt',
      '/etc/kubernetes/pki/ca.key',
      '/etc/kubernetes/pki/controller-manager/server.crt',
      '/etc/kubernetes/pki/controller-manager/server.key',
      '/etc/kubernetes/pki/etcd/ca.crt',
      '/etc/kubernetes/pki/etcd/ca.key',
      '/etc/kubernetes/pki/etcd/healthcheck-client.crt',
      '/etc/kubernetes/pki/etcd/healthcheck-client.key',
      '/etc/kubernetes/pki/etcd/peer.crt',
      '/etc/kubernetes/pki/etcd/peer.key',
      '/etc/kubernetes/pki/etcd/server.crt',
      '/etc/kubernetes/pki/etcd/server.key',
      '/etc/kubernetes/pki/front-proxy-ca.crt',
      '/etc/kubernetes/pki/front-proxy-ca.key',
      '/etc/kubernetes/pki/front-proxy-client.crt',
      '/etc/kubernetes/pki/front-proxy-client.key',
      '/etc/kubernetes/pki/sa.key',
      '/etc/kubernetes/pki/sa.pub',
      '/etc/kubernetes/pki/scheduler/server.crt',
      '/etc/kubernetes/pki/scheduler/server.key',
      '/etc/kubernetes/pki/signing-ca.crt',
      '/etc/kubernetes/scheduler.conf',
      '/etc/quorate/backup-server',
      '/etc/quorate/cluster',
      '/var/lib/kubelet/pki/kubelet-client-issued.pem',
      '/var/lib/kubelet/pki/kubelet.crt',
      '/var/lib/kubelet/pki/kubelet.key',
    ])
  })

  it('keep every key and kubeconfig secret from other users', async () => {
    const cluster = stacked()
    const pki = await openPki(dir)
    for (const machine of cluster.machines) {
      for (const file of await pki.filesFor(cluster, machine)) {
        if (/PRIVATE KEY|client-key/.test(String(file.content))) {
          expect(file.mode, file.path).toBe(0o600)
        }
      }
    }
  })

  it('contain only what workers, balancers and etcd machines need', async () => {
    const cluster = externalEtcd()
    const pki = await openPki(dir)

    const names = async (name: string): Promise<string[]> => [
      ...(await issueMachineFiles(pki, cluster, named(cluster, name))).keys(),
    ]

    expect(await names('lb-1')).toEqual(['/etc/haproxy/ca.crt', '/etc/quorate/cluster'])
    expect(await names('w-1')).toEqual([
      '/etc/kubernetes/kubelet.conf',
      '/etc/kubernetes/pki/ca.crt',
      '/etc/quorate/cluster',
      '/var/lib/kubelet/pki/kubelet-client-issued.pem',
      '/var/lib/kubelet/pki/kubelet.crt',
      '/var/lib/kubelet/pki/kubelet.key',
    ])
    expect(await names('etcd-1')).toEqual([
      '/etc/kubernetes/pki/etcd/ca.crt',
      '/etc/kubernetes/pki/etcd/healthcheck-client.crt',
      '/etc/kubernetes/pki/etcd/healthcheck-client.key',
      '/etc/kubernetes/pki/etcd/peer.crt',
      '/etc/kubernetes/pki/etcd/peer.key',
      '/etc/kubernetes/pki/etcd/server.crt',
      '/etc/kubernetes/pki/etcd/server.key',
      '/etc/quorate/cluster',
    ])

    const controlPlane = await names('cp-1')
    expect(controlPlane).toContain('/etc/kubernetes/pki/apiserver-etcd-client.key')
    expect(controlPlane).toContain('/etc/kubernetes/pki/etcd/ca.crt')
    // Another operator can run `quorate adopt` with any control plane.
    expect(controlPlane).toContain('/etc/kubernetes/pki/etcd/ca.key')
    expect(controlPlane).not.toContain('/etc/kubernetes/pki/etcd/peer.crt')
  })

  it("include the credentials for the user's own etcd, and restart API servers when its CA changes", async () => {
    const userDir = join(dir, '..')
    for (const name of ['ca', 'cert', 'key']) {
      await writeFile(join(userDir, name), `${name} of the user\n`)
    }

    const paths = {
      caFile: join(userDir, 'ca'),
      certFile: join(userDir, 'cert'),
      keyFile: join(userDir, 'key'),
    }

    const cluster = stacked({
      etcd: { external: { endpoints: ['https://10.9.9.9:2379'], ...paths } },
    })
    const pki = await openPki(dir)
    const files = await issueMachineFiles(pki, cluster, named(cluster, 'cp-1'))

    expect(files.get('/etc/kubernetes/pki/etcd/ca.crt')).toBe('ca of the user\n')
    expect(files.get('/etc/kubernetes/pki/apiserver-etcd-client.key')).toBe('key of the user\n')
    expect(files.has('/etc/kubernetes/pki/etcd/peer.crt')).toBe(false)
    expect(await pki.etcdTls(cluster)).toEqual({
      ca: 'ca of the user\n',
      cert: 'cert of the user\n',
      key: 'key of the user\n',
    })

    // API servers read this file only at start.
    const patch = '/etc/kubernetes/patches/kube-apiserver-files+strategic.yaml'
    await writeFile(paths.caFile, 'next ca of the user\n')
    expect((await issueMachineFiles(pki, cluster, named(cluster, 'cp-1'))).get(patch)).not.toBe(
      files.get(patch),
    )

    await rm(paths.keyFile)
    await expect(pki.filesFor(cluster, named(cluster, 'cp-1'))).rejects.toMatchObject({
      problem: { code: 'Q7004' },
    })
  })
})

describe('certificates', () => {
  it('have the names, usages and dates that Kubernetes requires', async () => {
    const cluster = stacked()
    const nowMs = Date.now()
    const files = await issueMachineFiles(await openPki(dir), cluster, named(cluster, 'cp-2'))
    const getCertificate = (name: string): X509Certificate =>
      getIssuedCertificate(files, `/etc/kubernetes/pki/${name}.crt`)

    const api = getCertificate('apiserver')
    expect(api.subject).toBe('CN=kube-apiserver')

    for (const name of [
      'kubernetes',
      'kubernetes.default',
      'kubernetes.default.svc',
      'kubernetes.default.svc.cluster.local',
      'localhost',
      'cp-1',
      'cp-3',
    ]) {
      expect(api.checkHost(name), name).toBe(name)
    }

    for (const ip of [
      '10.96.0.1',
      '127.0.0.1',
      '10.99.0.10',
      '10.99.0.21',
      '10.99.0.22',
      '10.99.0.23',
    ]) {
      expect(api.checkIP(ip), ip).toBe(ip)
    }

    expect(api.checkHost('w-1')).toBeUndefined()
    expect(api.keyUsage).toEqual(['1.3.6.1.5.5.7.3.1'])
    expect(api.ca).toBe(false)
    expect(getCertificate('ca').ca).toBe(true)
    expect(getCertificate('ca').checkHost('kubernetes')).toBe('kubernetes')
    expect(getCertificate('etcd/ca').subject).toBe('CN=etcd-ca')
    expect(getCertificate('apiserver-kubelet-client').subject).toBe(
      'O=kubeadm:cluster-admins\nCN=kube-apiserver-kubelet-client',
    )
    expect(getCertificate('apiserver-etcd-client').subject).toBe('CN=kube-apiserver-etcd-client')
    expect(getCertificate('front-proxy-client').subject).toBe('CN=front-proxy-client')
    expect(getCertificate('etcd/healthcheck-client').subject).toBe(
      'CN=kube-etcd-healthcheck-client',
    )
    expect(getCertificate('etcd/peer').keyUsage).toEqual(['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'])
    expect(getCertificate('etcd/peer').checkIP('10.99.0.22')).toBe('10.99.0.22')

    const kubelet = getIssuedCertificate(files, '/var/lib/kubelet/pki/kubelet.crt')
    expect([kubelet.subject, kubelet.checkHost('cp-2'), kubelet.checkIP('10.99.0.22')]).toEqual([
      'O=system:nodes\nCN=system:node:cp-2',
      'cp-2',
      '10.99.0.22',
    ])
    expect(Date.parse(api.validFrom)).toBeLessThanOrEqual(nowMs - 299_000)
    expect(Date.parse(api.validTo)).toBeGreaterThan(nowMs + 364 * day)
    expect(Date.parse(api.validTo)).toBeLessThan(nowMs + 366 * day)
    expect(Date.parse(getCertificate('ca').validTo)).toBeGreaterThan(nowMs + 3649 * day)
  })

  it('include a key pair that signs service account tokens', async () => {
    const cluster = stacked()
    const files = await issueMachineFiles(await openPki(dir), cluster, named(cluster, 'cp-1'))
    const fromPrivate = createPublicKey(
      createPrivateKey(files.get('/etc/kubernetes/pki/sa.key') ?? ''),
    )
    const fromPublic = createPublicKey(files.get('/etc/kubernetes/pki/sa.pub') ?? '')

    expect(fromPrivate.equals(fromPublic)).toBe(true)
  })
})

describe('kubeconfigs', () => {
  it('contain the right server for each component', async () => {
    const cluster = stacked()
    const pki = await openPki(dir)
    const controlPlaneFiles = await issueMachineFiles(pki, cluster, named(cluster, 'cp-1'))

    const identities = Object.fromEntries(
      ['admin.conf', 'controller-manager.conf', 'scheduler.conf'].map((name) => {
        const { certificate, server, user } = inspectIssuedKubeconfig(
          controlPlaneFiles.get(`/etc/kubernetes/${name}`),
        )
        return [name, [certificate.subject.replace('\n', ' '), user, server]]
      }),
    )

    const localServer = 'https://10.99.0.21:6443'
    expect(identities).toEqual({
      'admin.conf': [
        'O=kubeadm:cluster-admins CN=kubernetes-admin',
        'kubernetes-admin',
        localServer,
      ],
      'controller-manager.conf': [
        'CN=system:kube-controller-manager',
        'system:kube-controller-manager',
        localServer,
      ],
      'scheduler.conf': ['CN=system:kube-scheduler', 'system:kube-scheduler', localServer],
    })

    const kubeletServer = async (spec: Cluster, name: string): Promise<string> =>
      parseServer(
        (await issueMachineFiles(pki, spec, named(spec, name))).get('/etc/kubernetes/kubelet.conf'),
      )

    const parseServer = (text = ''): string => /server: (.*)/.exec(text)?.[1] ?? ''
    expect(await kubeletServer(cluster, 'cp-1')).toBe(localServer)
    expect(await kubeletServer(cluster, 'w-1')).toBe('https://10.99.0.10:6443')
    expect(await kubeletServer(stacked({ balancer: 'node-local' }), 'w-1')).toBe(
      'https://127.0.0.1:7443',
    )
    expect(controlPlaneFiles.get('/etc/kubernetes/kubelet.conf')).toContain(
      'client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem',
    )

    const issued = new X509Certificate(
      controlPlaneFiles.get('/var/lib/kubelet/pki/kubelet-client-issued.pem') ?? '',
    )
    expect(issued.subject).toBe('O=system:nodes\nCN=system:node:cp-1')
  })

  it('give users a revocable administrator, and quorate one that works before any role exists', async () => {
    const pki = await openPki(dir)
    const { certificate, server } = inspectIssuedKubeconfig(
      await pki.adminKubeconfig(stacked(), 'https://127.0.0.1:9999'),
    )

    expect([certificate.subject, server]).toEqual([
      'O=kubeadm:cluster-admins\nCN=kubernetes-admin',
      'https://127.0.0.1:9999',
    ])

    const tls = await pki.adminTls()
    expect(new X509Certificate(tls.cert).subject).toBe('O=system:masters\nCN=quorate')
    expect(new X509Certificate(tls.cert).verify(new X509Certificate(tls.ca).publicKey)).toBe(true)

    const etcd = await pki.etcdTls()
    expect(new X509Certificate(etcd.cert).verify(new X509Certificate(etcd.ca).publicKey)).toBe(true)
  })
})
