import { expect } from 'vitest'
import { demo } from '../../../support/demo.js'
import { fakeFleet } from '../../../support/fake-machine.js'

export const createAddonContext = (server, addons, overrides = {}) => ({
  cluster: { ...demo, addons },
  fleet: fakeFleet(demo.machines),
  api: async () => server.client,
  resetApiClient: () => {},
  inService: async () => true,
  emit: () => {},
  ...overrides,
})

/** Awaits a promise that must reject, and returns its first problem. */
export const catchProblem = (work) =>
  work.then(
    () => Promise.reject(new Error('it did not fail')),
    (error) =>
      (error.errors?.[0] ?? error).errors?.[0].problem ??
      (error.errors?.[0] ?? error).problem ??
      Promise.reject(error),
  )

const object = (apiVersion, kind, name, namespace, fields = {}) => ({
  apiVersion,
  kind,
  metadata: { name, namespace },
  ...fields,
})

const labels = { app: 'web' }

export const objects = {
  namespace: (name) => object('v1', 'Namespace', name),
  configMap: (name, text = 'x', namespace = undefined) =>
    object('v1', 'ConfigMap', name, namespace, { data: { text } }),
  secret: (word) => object('v1', 'Secret', 'login', undefined, { stringData: { word } }),
  claim: (name) =>
    object('v1', 'PersistentVolumeClaim', name, undefined, {
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
    }),
  /** Fails closed for these resources, and has no Service. */
  webhook: (...resources) =>
    object(
      'admissionregistration.k8s.io/v1',
      'ValidatingWebhookConfiguration',
      'policy',
      undefined,
      {
        webhooks: [
          {
            name: 'policy.example.com',
            admissionReviewVersions: ['v1'],
            sideEffects: 'None',
            clientConfig: { service: { namespace: 'default', name: 'policy' } },
            rules: [{ operations: ['*'], apiGroups: [''], apiVersions: ['v1'], resources }],
          },
        ],
      },
    ),
  widget: (name, namespace = undefined) => object('example.com/v1', 'Widget', name, namespace),
  crd: object(
    'apiextensions.k8s.io/v1',
    'CustomResourceDefinition',
    'widgets.example.com',
    undefined,
    {
      spec: {
        group: 'example.com',
        names: { kind: 'Widget', plural: 'widgets' },
        scope: 'Namespaced',
        versions: [
          {
            name: 'v1',
            served: true,
            storage: true,
            schema: { openAPIV3Schema: { type: 'object' } },
          },
        ],
      },
    },
  ),
  deployment: object('apps/v1', 'Deployment', 'web', undefined, {
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'web' }] } },
    },
  }),
}

/** Extends the webhook to Secrets in the name of its add-on, and waits until it rejects them. */
export const blockSecrets = async ({ client }, manager) => {
  const webhook = objects.webhook('pods', 'secrets')
  const { labels, annotations } = (await client.get(await client.getObjectPath(webhook))).metadata
  await client.apply({ ...webhook, metadata: { name: 'policy', labels, annotations } }, { manager })

  await expect
    .poll(() => client.apply(objects.secret('x'), { dryRun: true }).catch(({ text }) => text), {
      timeout: 30_000,
    })
    .toContain('failed calling webhook')
}
