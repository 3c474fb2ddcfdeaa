import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { KubernetesClient } from '../../src/client/kubernetes.js'
import { openPki } from '../../src/pki/pki.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { loopbackDial } from '../client/support/dial.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import {
  adoptOpensslCa,
  buildKubeadmPkiFiles,
  foreignCaKinds,
  generateOpensslCa,
} from './support/foreign.js'

const [etcdPath, apiPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !apiPath)('CAs of other tools on a real API server', () => {
  let etcd: EtcdCluster
  let api: ApiServer
  const caByKind = new Map<string, ReturnType<typeof generateOpensslCa>>()

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    for (const [name, kind] of Object.entries(foreignCaKinds)) {
      caByKind.set(name, generateOpensslCa(etcd.directory, kind))
    }

    const clientCa = join(etcd.directory, 'clients.crt')
    writeFileSync(
      clientCa,
      [...caByKind.values()].map((ca) => ca.cert).join('') + etcd.authority.ca,
    )
    api = await ApiServer.start(apiPath, etcd, {
      'authorization-mode': 'RBAC',
      'client-ca-file': clientCa,
    })
  }, 240_000)

  afterAll(async () => {
    await api?.stop()
    await etcd?.stop()
  }, 60_000)

  it.each(Object.keys(foreignCaKinds))(
    '%s: its certificate is accepted',
    async (name) => {
      const dir = join(etcd.directory, encodeURIComponent(name))
      await adoptOpensslCa(dir, buildKubeadmPkiFiles(caByKind.get(name)))

      const tls = { ...(await (await openPki(dir)).adminTls()), ca: etcd.authority.ca }
      const client = new KubernetesClient({
        host: '127.0.0.1',
        port: api.port,
        tls,
        dial: loopbackDial(),
        deadlineMs: 30_000,
      })

      onTestFinished(() => client.close())
      const { status } = await client.create({
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'SelfSubjectReview',
        metadata: {},
      })

      expect(status.userInfo.username).toBe('quorate')
    },
    60_000,
  )
})
