import { describe, expect, it } from 'vitest'
import type { KubernetesClient } from '../../src/client/kubernetes.js'
import { defaultCluster } from '../../src/config/init.js'
import { buildConfigMap, kubeadmConfig, kubeletConfig } from '../../src/render/kubeadm-objects.js'
import type { StepContext } from '../../src/steps/context.js'
import { uploadKubeadmConfig } from '../../src/steps/kubeadm-records.js'
import { fakeFleet } from '../support/fake-machine.js'
import { withEachRequestTimingOut } from './support/slow-api.js'

const cluster = defaultCluster()
const { address, port } = cluster.endpoint
const getObjectPath = async ({ kind, metadata }) =>
  `/api/v1/namespaces/${metadata.namespace}/${kind.toLowerCase()}s/${metadata.name}`
const infoPath = '/api/v1/namespaces/kube-public/configmaps/cluster-info'

/**
 * An API server that stores objects. `kubeadm` writes cluster-info like the real one: with the
 * server from admin.conf.
 */
const setUp = () => {
  const configMaps = new Map<
    string,
    { metadata: { annotations?: object }; data?: { kubeconfig?: string } }
  >()

  const client = {
    host: cluster.machines[0]?.address,
    find: async (path: string) => configMaps.get(path),
    getObjectPath,
    apply: async (object) => void configMaps.set(await getObjectPath(object), object),
    delete: async (path: string) => configMaps.delete(path),
    patch: async (path: string, change: object) =>
      void configMaps.set(path, {
        ...configMaps.get(path),
        ...change,
        metadata: { ...configMaps.get(path)?.metadata, ...change.metadata },
      }),
  } as unknown as KubernetesClient

  const fleet = fakeFleet(cluster.machines, (script) => {
    if (!script.includes('bootstrap-token')) return {}

    const kubeconfig = 'clusters:\n- cluster:\n    server: https://10.99.0.21:6443\n  name: ""\n'
    configMaps.set(infoPath, { metadata: {}, data: { kubeconfig } })
    for (const map of [kubeadmConfig, kubeletConfig]) {
      configMaps.set(
        `/api/v1/namespaces/kube-system/configmaps/${map.name}`,
        buildConfigMap(map, 'a'),
      )
    }

    return {}
  })

  const ctx = {
    cluster,
    fleet,
    api: async () => client,
    resetApiClient: () => {},
    desired: async () => [],
  } as unknown as StepContext

  return { ctx, configMaps }
}

it('stores the configuration, whichever request times out', () =>
  withEachRequestTimingOut(async (wrapClient) => {
    const { ctx } = setUp()
    const slowClient = wrapClient(await ctx.api(0))

    await uploadKubeadmConfig.run({ ...ctx, api: async () => slowClient }, '')

    expect(await uploadKubeadmConfig.observe(ctx, '')).toEqual({ state: 'done' })
  }))

describe('the ConfigMap cluster-info', () => {
  it('names the endpoint, because new nodes must not depend on one control plane', async () => {
    const { ctx, configMaps } = setUp()

    await uploadKubeadmConfig.run(ctx, '')

    expect(configMaps.get(infoPath)?.data?.kubeconfig).toContain(
      `    server: https://${address}:${port}\n  name`,
    )
    expect(await uploadKubeadmConfig.observe(ctx, '')).toEqual({ state: 'done' })
  })

  it('is corrected in a cluster where it names a control plane', async () => {
    const { ctx, configMaps } = setUp()
    await uploadKubeadmConfig.run(ctx, '')
    configMaps.set(infoPath, {
      metadata: {},
      data: { kubeconfig: '    server: https://10.99.0.22:6443\n' },
    })

    expect(await uploadKubeadmConfig.observe(ctx, '')).toMatchObject({ state: 'todo' })

    await uploadKubeadmConfig.run(ctx, '')
    expect(await uploadKubeadmConfig.observe(ctx, '')).toEqual({ state: 'done' })
  })
})
