import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { pauseImage } from '../../../src/render/containerd.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { deployment, toYamlDocuments } from '../../support/lab/known-problems.js'
import { findHelm } from '../../support/shop/helm.js'

const name = 't-waits'
const lab = clusters(name)
const env = { PATH: `${dirname(await findHelm())}:${process.env.PATH}` }
const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker']),
  machine('w-1', 31, ['worker']),
]

const fileWith = (settings = {}): string => lab.file(name, { machines, ...settings })
const file = fileWith()
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const running = (app: string, container: object, spec = {}) =>
  deployment(app, { containers: [{ name: app, image: pauseImage, ...container }], ...spec })

const timeoutSeconds = 90

/** Applies one workload as a manifest and one as a chart. */
const upWith = (manifest: object, template: object) => {
  mkdirSync(join(lab.cwd, 'shop/templates'), { recursive: true })
  lab.write('shop/Chart', toYamlDocuments({ apiVersion: 'v2', name: 'shop', version: '1.0.0' }))
  lab.write('shop/templates/all', toYamlDocuments(template))

  const manifests = [lab.write('objects', toYamlDocuments(manifest))]
  const addons = { timeoutSeconds, manifests, charts: [{ name: 'shop', path: 'shop' }] }
  return lab.run(['up', fileWith({ addons })], { env })
}

beforeAll(() => lab.ok(['up', file]))

it('names what it waits for, and stops at a pod without a node or an image', async () => {
  const { exit, err } = await upWith(
    running('web', {}, { nodeSelector: { absent: 'yes' } }),
    running('db', { image: '127.0.0.1:9/db:1' }),
  )

  expect(exit).toBe(1)
  expect(err).toMatch(/waiting for Deployment default\/web to be ready .* of at most 1 min 30 s/)
  expect(err).toMatch(/Q4541 not ready after \d+ s: pod default\/web-\S+ cannot be scheduled/)
  expect(err).toMatch(/Q4541 not ready after \d+ s: pod default\/db-\S+ on \S+ cannot pull/)
})

it('stops at a missing Secret and at a crash loop', async () => {
  const { err } = await upWith(
    running(
      'web',
      { volumeMounts: [{ name: 'login', mountPath: '/login' }] },
      { volumes: [{ name: 'login', secret: { secretName: 'login' } }] },
    ),
    running('db', {
      image: agnhostImage(defaults),
      args: ['absent'],
      readinessProbe: { tcpSocket: { port: 80 } },
    }),
  )

  expect(err).toMatch(
    /Q4541 not ready after \d+ s: pod default\/web-.* Secret login does not exist/,
  )
  expect(err).toMatch(/Q4541 not ready after \d+ s: pod default\/db-\S+ on \S+ crashes/)
})

it('waits for a slow repair while the previous pod keeps crashing', async () => {
  const { exit, err } = await upWith(
    running('web', {}),
    running('db', {
      image: agnhostImage(defaults),
      args: ['netexec'],
      readinessProbe: { tcpSocket: { port: 8080 }, initialDelaySeconds: 35, periodSeconds: 1 },
    }),
  )

  expect(exit, err).toBe(0)
})

it('replaces kube-proxy although a Node is dead, and names that Node', async () => {
  const node = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: 'w-old', labels: { 'kubernetes.io/os': 'linux' } },
    status: { allocatable: { pods: '110' }, conditions: [{ type: 'Ready', status: 'Unknown' }] },
  }
  await kubectl('create', '-f', lab.write('node', toYamlDocuments(node)))

  const listPods = async (): Promise<string[]> => {
    const selectors = ['-l', 'k8s-app=kube-proxy', '--field-selector=status.phase=Running']
    return (await kubectl('get', 'pods', '-A', '-o', 'name', ...selectors)).trim().split('\n')
  }

  const before = await listPods()
  const changed = fileWith({ kubeProxy: { config: { configSyncPeriod: '14m' } } })
  const { err } = await lab.ok(['up', changed, '--accept-loss'], { env })

  expect(err).toMatch(/kube-proxy on Nodes that are not Ready: w-old/)
  expect((await listPods()).filter((pod) => !before.includes(pod))).toHaveLength(2)
  await lab.settled(changed)
})
