import { describe, expect, it } from 'vitest'
import { ApiError } from '../../src/client/kubernetes.js'
import { TransportError } from '../../src/client/transport.js'
import { groupIntoWaves } from '../../src/features/addons/steps/apply.js'
import { clusterObjects } from '../../src/render/addons.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import type { StepContext } from '../../src/steps/context.js'
import { applyInWaves, applyWithRetry } from '../../src/steps/server-side-apply.js'
import { clusterWithPool } from '../check/support/healthy.js'
import { stacked } from '../render/support/clusters.js'

const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'x', namespace: 'y' } }
const apiError = (status: number) => new ApiError(status, 'x', 'x', 'x', 'x')

/** An API server that fails with these errors first. */
const fakeApiServer = (...errors: Error[]) => {
  const appliedKinds: string[] = []
  return {
    appliedKinds,
    apply: async (resource: { kind: string; metadata: { name: string } }) => {
      const error = errors.shift()
      if (error) throw error
      appliedKinds.push(resource.kind)
      return resource as never
    },
  }
}

describe('server-side apply', () => {
  it('retries without a response, or after an error that may be temporary', async () => {
    const api = fakeApiServer(
      new TransportError('first-byte', 'x', 'no answer', 1),
      apiError(404),
      apiError(409),
      apiError(503),
    )

    await applyWithRetry(api, object)

    expect(api.appliedKinds).toEqual(['ConfigMap'])
  })

  it('fails at once after a permanent error', async () => {
    await expect(applyWithRetry(fakeApiServer(apiError(422)), object)).rejects.toMatchObject({
      status: 422,
    })
    await expect(applyWithRetry(fakeApiServer(apiError(403)), object)).rejects.toMatchObject({
      status: 403,
    })
  })

  it('starts with objects that others need, and ends with workloads', async () => {
    const api = fakeApiServer()
    const objects = clusterObjects(clusterWithPool)

    await applyInWaves(api, objects)

    expect(api.appliedKinds).toHaveLength(objects.length)

    const lastIndex = (kind: string) => api.appliedKinds.lastIndexOf(kind)
    const firstIndex = (kind: string) => api.appliedKinds.indexOf(kind)
    expect(lastIndex('Namespace')).toBeLessThan(firstIndex('CustomResourceDefinition'))
    expect(lastIndex('CustomResourceDefinition')).toBeLessThan(firstIndex('IPAddressPool'))

    for (const kind of [
      'ClusterRoleBinding',
      'RoleBinding',
      'Secret',
      'ConfigMap',
      'IPAddressPool',
    ]) {
      expect(lastIndex(kind)).toBeLessThan(
        Math.min(firstIndex('Deployment'), firstIndex('DaemonSet')),
      )
    }
  })
})

describe('the token of a service account', () => {
  const account = { ...object, kind: 'ServiceAccount' }
  const token = { ...object, kind: 'Secret', type: 'kubernetes.io/service-account-token' }

  it('is applied when its account exists', async () => {
    const api = fakeApiServer(apiError(503))

    await applyInWaves(api, [account, token])

    expect(api.appliedKinds).toEqual(['ServiceAccount', 'Secret'])
  })

  it('follows its account also in an add-on', () => {
    expect(groupIntoWaves([token, account]).filter((wave) => wave.length > 0)).toEqual([
      [account],
      [token],
    ])
  })
})

it('replaces pods after the CA was issued again, when they can read the new certificate', async () => {
  const readCounts = new Map<string, number>()
  const templates: Record<string, string | undefined> = {}
  const client = {
    getObjectPath: async () => '/',
    find: async (path: string) => {
      if (!path.endsWith('kube-root-ca.crt')) return undefined

      const [, namespace = ''] =
        /namespaces\/([^/]+)\/configmaps\/kube-root-ca.crt$/.exec(path) ?? []
      const count = (readCounts.get(namespace) ?? 0) + 1
      readCounts.set(namespace, count)

      return { data: { 'ca.crt': count > 1 ? 'the new one' : 'the previous one' } }
    },
    apply: async (object: {
      kind: string
      metadata: { name: string }
      spec?: { template?: { metadata: { annotations?: object } } }
    }) => {
      const annotations = object.spec?.template?.metadata.annotations as
        | Record<string, string>
        | undefined
      if (object.spec?.template) {
        templates[object.metadata.name] = annotations?.['quorate.dev/authority']
      }

      return object
    },
  }

  const run = (reissuedCaCertificates: string[]) =>
    declareObjects.run(
      {
        cluster: stacked(),
        reissuedCaCertificates,
        api: async () => client,
      } as unknown as StepContext,
      '',
    )

  await run([])
  expect([readCounts.size, templates]).toEqual([
    0,
    { coredns: undefined, 'kube-proxy': undefined, probe: undefined },
  ])

  await run(['the new one'])
  expect(Object.fromEntries(readCounts)).toEqual({
    'kube-system': 2,
    'quorate-system': 2,
    default: 2,
  })

  const anyDigest = expect.stringMatching(/^[0-9a-f]{32}$/)
  expect(templates).toEqual({ coredns: anyDigest, 'kube-proxy': anyDigest, probe: undefined })
})
