import { writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { stringify } from 'yaml'
import { loadClusterFile } from '../../../src/config/load.js'
import { mergeComponentParts } from '../../../src/render/control-plane-parts.js'
import { partsDir } from '../../../src/render/part.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { demo } from '../../support/demo.js'
import { type OidcProvider, startProvider } from './support/provider.js'

const [etcdPath, apiPath] = [etcdBinary(), apiServerBinary()]
const pollOptions = { timeout: 120_000, interval: 500 }

describe.skipIf(!etcdPath || !apiPath)('a login with OIDC on a real API server', () => {
  let etcd: EtcdCluster
  let provider: OidcProvider

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    provider = await startProvider(etcd.directory, '127.0.0.1')
  })
  afterAll(async () => {
    await provider?.stop()
    await etcd?.stop()
  })

  const write = (name: string, text: string): string => {
    writeFileSync(join(etcd.directory, name), text)
    return join(etcd.directory, name)
  }

  const withFlags = () => ({
    extraArgs: {
      apiServer: {
        'oidc-issuer-url': provider.issuer,
        'oidc-client-id': 'kubernetes',
        'oidc-username-claim': 'email',
        'oidc-username-prefix': 'oidc:',
        'oidc-groups-claim': 'groups',
        'oidc-groups-prefix': 'oidc:',
      },
    },
    files: { apiServer: { 'oidc-ca-file': provider.caFile } },
  })

  const withFile = () => ({
    files: {
      apiServer: { 'authentication-config': write('own.yaml', stringify(provider.configuration)) },
    },
  })

  /**
   * Builds the authentication flags of a hardened cluster file, and writes the files that they
   * refer to into the test directory.
   */
  const buildAuthFlags = async (controlPlane: object): Promise<Record<string, string>> => {
    const spec = {
      endpoint: demo.endpoint,
      machines: demo.machines,
      security: { profile: 'hardened' },
      controlPlane,
    }

    const text = stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'demo' },
      spec,
    })

    const { cluster } = await loadClusterFile(write('cluster.yaml', text))
    const { flags, files } = mergeComponentParts(cluster, 'apiServer', cluster.machines[2])
    for (const { name, content } of files) if (content) write(name, content)

    const authFlags = Object.entries(flags).filter(([name]) =>
      /^(oidc|authentication|anonymous)-/.test(name),
    )
    return Object.fromEntries(
      authFlags.map(([name, value]) => [name, value.replace(partsDir, etcd.directory)]),
    )
  }

  it.each([
    { name: 'flags', fields: withFlags, anonymous: 403 },
    { name: 'an AuthenticationConfiguration', fields: withFile, anonymous: 401 },
  ])('works with $name', async ({ fields, anonymous }) => {
    const api = await ApiServer.start(apiPath, etcd, {
      'authorization-mode': 'RBAC',
      ...(await buildAuthFlags(fields())),
    })
    onTestFinished(() => api.stop())

    /** Sends a request without a client certificate. */
    const query = (path: string, token?: string, body?: object) =>
      new Promise((resolve, reject) => {
        const headers = {
          'content-type': 'application/json',
          ...(token && { authorization: `Bearer ${token}` }),
        }

        const options = {
          ca: etcd.authority.ca,
          agent: false,
          method: body ? 'POST' : 'GET',
          headers,
        }

        request(`https://127.0.0.1:${api.port}${path}`, options, resolve)
          .on('error', reject)
          .end(JSON.stringify(body))
      })

    const getStatusCode = async (path: string, token?: string) =>
      (await query(path, token)).resume().statusCode

    const configMaps = '/api/v1/namespaces/default/configmaps'

    const token = await provider.logIn('alice')
    await expect.poll(() => getStatusCode(configMaps, token), pollOptions).toBe(403)

    const review = await json(
      await query('/apis/authentication.k8s.io/v1/selfsubjectreviews', token, {
        kind: 'SelfSubjectReview',
      }),
    )

    expect(review.status.userInfo).toMatchObject({
      username: 'oidc:alice@corp.example',
      groups: ['oidc:dev', 'system:authenticated'],
    })

    await api.client.create({
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata: { name: 'dev', namespace: 'default' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'Group', name: 'oidc:dev' }],
    })

    await expect.poll(() => getStatusCode(configMaps, token), pollOptions).toBe(200)
    expect(await getStatusCode(configMaps, await provider.logIn('alice', 'wiki'))).toBe(401)
    expect([await getStatusCode('/readyz'), await getStatusCode(configMaps)]).toEqual([
      200,
      anonymous,
    ])

    await api.client.delete(
      '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings/dev',
    )
  })
})
