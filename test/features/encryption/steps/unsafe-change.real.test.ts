import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { validateEncryptionChange } from '../../../../src/features/encryption/steps/unsafe-change.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'
import { stacked } from '../../../render/support/clusters.js'

const binary = etcdBinary()
const path = '/etc/kubernetes/quorate/encryption-provider-config'

/** `a=x` is the key `a` with another secret. */
const config = (providers: string, resource = 'secrets'): string =>
  stringify({
    resources: [
      {
        resources: [resource],
        providers: providers
          .split(' ')
          .map((provider) =>
            provider === 'identity'
              ? { identity: {} }
              : { aescbc: { keys: [{ name: provider[0], secret: provider }] } },
          ),
      },
    ],
  })

describe.skipIf(!binary)('a change of the encryption configuration', () => {
  let etcd: EtcdCluster
  beforeAll(async () => {
    etcd = await EtcdCluster.start(binary, 1)
    // More than one page, before the objects that matter.
    for (let i = 0; i < 110; i++) {
      await etcd.client(0).put(`/registry/secrets/a/${i}`, 'k8s:enc:aescbc:v1:a:data')
    }
    await etcd.client(0).put('/registry/secrets/z/old', 'k8s:enc:aescbc:v1:o:data')
    await etcd.client(0).put('/registry/configmaps/z/plain', 'k8s\0data')
  })

  afterAll(() => etcd?.stop())

  const findRefusal = async (running: string | undefined, desired: string | undefined) => {
    const manifest = stringify({
      spec: {
        containers: [{ command: running ? [`--encryption-provider-config=${path}`] : [] }],
        volumes: [{ name: 'quorate-files', hostPath: { path: '/mounted' } }],
      },
    })

    const machineFiles = {
      '/etc/kubernetes/manifests/kube-apiserver.yaml': manifest,
      '/mounted/encryption-provider-config': running,
    }

    const ctx = {
      cluster: stacked(
        desired
          ? { controlPlane: { files: { apiServer: { 'encryption-provider-config': '/keys' } } } }
          : {},
      ),
      etcd: [{ machine: 'cp-1', client: etcd.client(0) }],
      inService: async () => true,
      desired: async () => (desired ? [{ path, content: desired }] : []),
      facts: async () => ({ reachable: true, files: running ? { [path]: 'present' } : {} }),
      fleet: { machine: () => ({ read: async (file: string) => machineFiles[file] }) },
    }

    return (await validateEncryptionChange(ctx, 'cp-1'))?.data.reason
  }

  it.each([
    [undefined, 'identity a'],
    ['identity a', 'a identity'],
    ['a o identity', 'a o'],
    ['a o unused', 'a o'],
  ])('from %s to %s is accepted', async (from, to) =>
    expect(await findRefusal(from && config(from), config(to))).toBeUndefined(),
  )

  it.each([
    [undefined, 'a identity', 'the others cannot read yet'],
    ['a o', 'a', '/registry/secrets/z/old'],
    ['a o', 'a o=x', '/registry/secrets/z/old'],
    ['a o', 'o', 'now write with aescbc:a'],
    ['a identity', undefined, 'now write with aescbc:a'],
    ['identity a', undefined, '/registry/secrets/a/0'],
  ])('from %s to %s is refused', async (from, to, reason) =>
    expect(await findRefusal(from && config(from), to && config(to))).toContain(reason),
  )

  it('follows wildcards', async () => {
    expect(await findRefusal(config('a identity', '*.*'), config('a', '*.*'))).toContain(
      '/registry/configmaps/z/plain',
    )
    expect(await findRefusal(config('a', '*.*'), config('a'))).toContain('*.*')
  })
})
