import { expect, it } from 'vitest'
import { clusters, machine } from '../e2e/clusters.js'
import { deployment, toYamlDocuments } from './support.js'

const name = 't-known-nodes'
const lab = clusters(name)

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]

const fileWith = (overrides = {}): string => lab.file(name, { machines, ...overrides })
const file = fileWith()
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out

const create = (...objects: object[]) =>
  kubectl('create', '-f', lab.write('objects', toYamlDocuments(...objects)))

const waitForRollout = (app: string) =>
  kubectl('rollout', 'status', `deployment/${app}`, '--timeout=120s')

const readPodField = (app: string, field: string) =>
  kubectl('get', 'pods', '-l', `app=${app}`, '-o', `jsonpath={.items[*].${field}}`)

it('plan accepts a Kubernetes patch version that does not exist, and the download fails', async () => {
  fileWith({ kubernetesVersion: 'v1.37.99' })
  await lab.ok(['plan', file])
  const { exit, err } = await lab.run(['up', file, '--source', 'releases'])
  expect([exit === 0, err]).toEqual([false, expect.stringMatching(/Q2\d{3}/)])
})

it('a drain fails only after it has evicted a pod with a topology spread constraint, until a machine is added', async () => {
  await lab.ok(['up', fileWith()])
  const labelSelector = { matchLabels: { shop: 'one' } }
  const topologySpreadConstraints = [
    {
      maxSkew: 1,
      topologyKey: 'kubernetes.io/hostname',
      whenUnsatisfiable: 'DoNotSchedule',
      labelSelector,
    },
  ]

  const apps = ['cart', 'till']
  await create(
    ...apps.map((app) => deployment(app, { topologySpreadConstraints }, { app, shop: 'one' })),
  )
  for (const app of apps) await waitForRollout(app)

  const node = await readPodField('cart', 'spec.nodeName')
  expect((await lab.run(['machine', 'drain', node, file])).err).toMatch(/Q4432.*topology spread/)

  await lab.ok(['machine', 'add', 'w-3', '--file', file])
  await waitForRollout('cart')
  await lab.ok(['machine', 'drain', node, file])
  await lab.ok(['machine', 'uncordon', node, file])
})
