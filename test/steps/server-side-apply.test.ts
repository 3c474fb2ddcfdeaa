import { describe, expect, it } from 'vitest'
import { ApiError } from '../../src/client/kubernetes.js'
import { TransportError } from '../../src/client/transport.js'
import { groupIntoWaves } from '../../src/features/addons/steps/apply.js'
import { clusterObjects } from '../../src/render/addons.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import type { StepContext } from '../../src/steps/context.js'
import { applyInWaves, applyWithRetry } from '../../src/steps/server-side-apply.js'
import { pooled } from '../check/support/healthy.js'
import { stacked } from '../render/clusters.js'

const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'x', namespace: 'y' } }
const refusal = (status: number) => new ApiError(status, 'x', 'x', 'x', 'x')

/** An API server that fails with these errors first. */
const server = (...errors: Error[]) => {
  const said: string[] = []
  return {
    said,
    apply: async (one: { kind: string; metadata: { name: string } }) => {
      const error = errors.shift()
      if (error) throw error
      said.push(one.kind)
      return one as never
    },
  }
}

describe('declaring', () => {
  it('retries without a response, or after an error that may be temporary', async () => {
    const api = server(
      new TransportError('first-byte', 'x', 'no answer', 1),
      refusal(404),
      refusal(409),
      refusal(503),
    )

    await applyWithRetry(api, object)
    expect(api.said).toEqual(['ConfigMap'])
  })

  it('fails at once after a permanent error', async () => {
    await expect(applyWithRetry(server(refusal(422)), object)).rejects.toMatchObject({
      status: 422,
    })
    await expect(applyWithRetry(server(refusal(403)), object)).rejects.toMatchObject({
      status: 403,
    })
  })

  it('starts with objects that others need, and ends with programs', async () => {
    const api = server()
    const objects = clusterObjects(pooled)
    await applyInWaves(api, objects)
    expect(api.said).toHaveLength(objects.length)

    const last = (kind: string) => api.said.lastIndexOf(kind)
    const first = (kind: string) => api.said.indexOf(kind)
    expect(last('Namespace')).toBeLessThan(first('CustomResourceDefinition'))
    expect(last('CustomResourceDefinition')).toBeLessThan(first('IPAddressPool'))

    for (const kind of [
      'ClusterRoleBinding',
      'RoleBinding',
      'Secret',
      'ConfigMap',
      'IPAddressPool',
    ]) {
      expect(last(kind)).toBeLessThan(Math.min(first('Deployment'), first('DaemonSet')))
    }
  })
})

describe('the token of a service account', () => {
  const account = { ...object, kind: 'ServiceAccount' }
  const token = { ...object, kind: 'Secret', type: 'kubernetes.io/service-account-token' }

  it('is declared when its account exists', async () => {
    const api = server(refusal(503))
    await applyInWaves(api, [account, token])
    expect(api.said).toEqual(['ServiceAccount', 'Secret'])
  })

  it('follows its account also in an add-on', () => {
    expect(groupIntoWaves([token, account]).filter((wave) => wave.length > 0)).toEqual([
      [account],
      [token],
    ])
  })
})

it('replaces pods after the CA was issued again, when they can read the new certificate', async () => {
  const asked = new Map<string, number>()
  const templates: Record<string, string | undefined> = {}
  const client = {
    getObjectPath: async () => '/',
    find: async (path: string) => {
      if (!path.endsWith('kube-root-ca.crt')) return undefined

      const [, namespace = ''] =
        /namespaces\/([^/]+)\/configmaps\/kube-root-ca.crt$/.exec(path) ?? []
      const count = (asked.get(namespace) ?? 0) + 1
      asked.set(namespace, count)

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
  expect([asked.size, templates]).toEqual([
    0,
    { coredns: undefined, 'kube-proxy': undefined, probe: undefined },
  ])

  await run(['the new one'])
  expect(Object.fromEntries(asked)).toEqual({ 'kube-system': 2, 'quorate-system': 2, default: 2 })

  const same = expect.stringMatching(/^[0-9a-f]{32}$/)
  expect(templates).toEqual({ coredns: same, 'kube-proxy': same, probe: undefined })
})
