import { beforeAll, expect, it, vi } from 'vitest'
import { knownVersions } from '../../../src/config/versions.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

inOrder()

// The stage old-bundle has built the earlier version.
const [from = '', to = ''] = knownVersions.slice(-2)
const name = 't-unfinished-up'
const lab = clusters(name)

const spec = {
  kubernetesVersion: from,
  machines: [
    machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
    ...[1, 2, 3].map((n) => machine(`w-${n}`, 30 + n, ['worker'])),
  ],
}

const file = lab.file(name, spec)
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const create = (object: object) => kubectl('create', '-f', lab.write('new', JSON.stringify(object)))

const listKubelets = () =>
  kubectl(
    'get',
    'nodes',
    '-o',
    'jsonpath={range .items[*]}{.metadata.name}={.status.nodeInfo.kubeletVersion} {end}',
  )

const container = {
  name: 'app',
  image: agnhostImage({ kubernetesVersion: from }),
  args: ['netexec', '--http-port=8080'],
}

/** It starts on w-1, fits on every node, and needs longer to start than a node to upgrade. */
const createSlowApplication = () => {
  const labels = { app: 'slow' }
  const onFirstWorker = { key: 'kubernetes.io/hostname', operator: 'In', values: ['w-1'] }
  const preferences = [{ weight: 100, preference: { matchExpressions: [onFirstWorker] } }]

  const podSpec = {
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferences } },
    tolerations: [{ key: 'node-role.kubernetes.io/control-plane' }],
    containers: [
      { ...container, readinessProbe: { tcpSocket: { port: 8080 }, initialDelaySeconds: 60 } },
    ],
  }

  return create({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'slow' },
    spec: {
      selector: { matchLabels: labels },
      strategy: { type: 'Recreate' },
      template: { metadata: { labels }, spec: podSpec },
    },
  })
}

const readSlowPods = (path: string) =>
  kubectl('get', 'pods', '-l', 'app=slow', '-o', `jsonpath={.items[*]${path}}`)

beforeAll(async () => {
  await lab.ok(['up', file])
  await createSlowApplication()
})

it('an upgrade that also changes the network is refused, by its previews too', async () => {
  const endpoint = { address: '10.99.0.11' }
  const edited = lab.file(name, { ...spec, endpoint }, 'edited')
  const upgraded = lab.file(name, { ...spec, kubernetesVersion: to, endpoint }, 'upgraded')

  for (const args of [
    ['plan', upgraded],
    ['upgrade', edited, '--dry-run'],
    ['upgrade', edited],
  ]) {
    const { out, err } = await lab.run(args)
    expect(out + err).toContain('Q4166')
  }

  expect(await listKubelets()).not.toContain(to)
})

it('a failed machine is removed, although the upgrade cannot go on', async () => {
  await lab.killedAt(
    ['upgrade', file],
    (event) => event.type === 'step.started' && event.step === 'machines/install/cp-1',
  )
  await create({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'standalone' },
    spec: { nodeName: 'w-1', containers: [container], terminationGracePeriodSeconds: 1 },
  })
  await lab.ssh(file, 'w-3', 'systemd-run --on-active=1 systemctl poweroff --force')
  await vi.waitFor(() => expect(lab.ssh(file, 'w-3', 'true')).rejects.toThrow(), 60_000)

  const { exit, err } = await lab.run(['machine', 'remove', 'w-3', '--file', file])

  expect(await listKubelets(), err).toBe(`cp-1=${to} w-1=${from} w-2=${from} `)
  expect([exit, err]).toEqual([1, expect.stringContaining('standalone')])
  expect(await kubectl('get', 'pod', 'standalone', '-o', 'jsonpath={.status.phase}')).toBe(
    'Running',
  )
})

it('another one is replaced, and the drained applications are waited for', async () => {
  await kubectl('delete', 'pod', 'standalone')
  await kubectl('rollout', 'status', 'deployment/slow')
  expect(await readSlowPods('.spec.nodeName')).toBe('w-1')
  await lab.ssh(file, 'w-2', 'systemctl stop kubelet')

  await lab.ok(['machine', 'replace', 'w-2', file])

  expect(await readSlowPods('.status.containerStatuses[0].ready')).toBe('true')
  expect(await readSlowPods('.spec.nodeName')).not.toBe('w-1')
  expect(await listKubelets()).toBe(`cp-1=${to} w-1=${to} w-2=${to} `)
})
