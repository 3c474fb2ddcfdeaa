import { fakeFleet } from '../../../../src/machine/fake.js'
import { demo } from '../../../demo.js'

export const createAddonContext = (server, addons, overrides = {}) => ({
  cluster: { ...demo, addons },
  fleet: fakeFleet(demo.machines),
  api: async () => server.client,
  resetApiClient: () => {},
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
