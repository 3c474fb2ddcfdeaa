import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { KubernetesClient } from '../../src/client/kubernetes.js'
import { readKubeconfig } from '../../src/elect/kubeconfig.js'
import { generateCa, type KeyPair } from '../../src/pki/issue.js'
import { renderKubeconfig } from '../../src/pki/kubeconfig.js'
import { issueKubeconfig, parseUserRequest } from '../../src/pki/user-kubeconfig.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { loopbackDial } from '../client/support/dial.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'

const [etcdPath, apiPath] = [etcdBinary(), apiServerBinary()]
const hour = 3_600_000

describe.skipIf(!etcdPath || !apiPath)("a user's kubeconfig on a real API server", () => {
  let etcd: EtcdCluster
  let api: ApiServer
  let ca: KeyPair

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    ca = await generateCa('kubernetes', Date.now() - 24 * hour)

    const clientCa = join(etcd.directory, 'clients.crt')
    writeFileSync(clientCa, ca.cert + etcd.authority.ca)
    api = await ApiServer.start(apiPath, etcd, {
      'authorization-mode': 'RBAC',
      'client-ca-file': clientCa,
    })
  }, 240_000)

  afterAll(async () => {
    await api?.stop()
    await etcd?.stop()
  }, 60_000)

  const createClient = async (issuedMs: number): Promise<KubernetesClient> => {
    const admin = renderKubeconfig('demo', `https://127.0.0.1:${api.port}`, etcd.authority.ca, {
      name: 'admin',
      credentials: ca,
    })

    const { text } = await issueKubeconfig(
      parseUserRequest({ user: 'alice@corp.example', groups: ['dev', 'on call'], ttl: '8h' }),
      admin,
      ca,
      issuedMs,
    )

    const path = join(etcd.directory, 'alice.kubeconfig')
    writeFileSync(path, text)

    const client = new KubernetesClient({
      ...readKubeconfig(path),
      dial: loopbackDial(),
      deadlineMs: 30_000,
    })

    onTestFinished(() => client.close())
    return client
  }

  const readStatus = async (client: KubernetesClient) =>
    (await client.raw('GET', '/api/v1/namespaces/default/configmaps')).status

  it('has its name and groups, and rights only while a role is bound', async () => {
    const alice = await createClient(Date.now())
    const { status } = await alice.create({
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'SelfSubjectReview',
      metadata: {},
    })

    expect(status.userInfo).toMatchObject({
      username: 'alice@corp.example',
      groups: ['dev', 'on call', 'system:authenticated'],
    })
    expect(await readStatus(alice)).toBe(403)

    await api.client.create({
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata: { name: 'on-call', namespace: 'default' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'Group', name: 'on call' }],
    })

    await expect.poll(() => readStatus(alice), { timeout: 60_000 }).toBe(200)

    await api.client.delete(
      '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings/on-call',
    )
    await expect.poll(() => readStatus(alice), { timeout: 60_000 }).toBe(403)
  }, 180_000)

  it('is not accepted after it has expired', async () => {
    expect(await readStatus(await createClient(Date.now() - 9 * hour))).toBe(401)
  }, 60_000)
})
