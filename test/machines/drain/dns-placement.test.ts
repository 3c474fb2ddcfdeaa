import { expect, it } from 'vitest'
import { parseMilliValue } from '../../../src/base/quantity.js'
import { isReady } from '../../../src/client/kubernetes-object.js'
import { getPodRequests } from '../../../src/client/kubernetes-pod-requests.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

inOrder()

const name = 't-dns-placement'
const lab = clusters(name)
const workers = ['w-1', 'w-2']

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]

const fileWithLimit = (memory) =>
  lab.file(name, {
    machines,
    dns: { resources: { requests: { cpu: '100m' }, limits: { memory } } },
  })

const file = fileWithLimit('170Mi')
const kubectl = async (...args) => (await lab.kubectl(file, ...args)).out
const get = async (...args) => JSON.parse(await kubectl('get', ...args, '-o', 'json'))

const listDnsPods = async () =>
  (await get('pods', '-n', 'kube-system', '-l', 'k8s-app=kube-dns')).items
const filterServing = (pods) =>
  pods.filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp)

const listDnsNodes = async () =>
  filterServing(await listDnsPods())
    .map(({ spec }) => spec.nodeName)
    .sort()

const listApplicationPods = async () =>
  filterServing((await get('pods')).items).map(({ metadata }) => metadata.name)

/** Starts a pod whose requests leave 50m of CPU on the node. */
const fillNode = async (nodeName) => {
  await expect.poll(listDnsPods).toHaveLength(2)

  const { items: pods } = await get(
    'pods',
    '-A',
    `--field-selector=spec.nodeName=${nodeName},status.phase=Running`,
  )

  const requestedCpu = pods.reduce((sum, pod) => sum + (getPodRequests(pod).get('cpu') ?? 0), 0)
  const freeCpu =
    parseMilliValue((await get('node', nodeName)).status.allocatable.cpu) - requestedCpu

  const { image } = (await get('daemonset', 'probe', '-n', 'quorate-system')).spec.template.spec
    .containers[0]
  const container = {
    name: 'db',
    image,
    args: ['pause'],
    resources: { requests: { cpu: `${freeCpu - 50}m` } },
  }

  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `db-${nodeName}` },
    spec: { nodeName, containers: [container] },
  }

  await kubectl('apply', '-f', lab.write('pod', JSON.stringify(pod)))
  await expect.poll(listApplicationPods).toContain(pod.metadata.name)
}

it('a new cluster has CoreDNS on its workers', async () => {
  await lab.upTwice(file)

  expect(await listDnsNodes()).toEqual(workers)
})

it('a replica runs on the control plane while a worker is drained', async () => {
  await lab.ok(['machine', 'drain', 'w-1', file])
  await expect.poll(listDnsNodes).toEqual(['cp-1', 'w-2'])

  await lab.ok(['machine', 'uncordon', 'w-1', file])
  expect(await listDnsNodes()).toEqual(workers)
})

it('it stays there if the pods of the uncordoned worker reach nothing', async () => {
  await lab.ok(['machine', 'drain', 'w-1', file])
  await expect.poll(listDnsNodes).toEqual(['cp-1', 'w-2'])

  // quorate opens the forward hook of a host's firewall, but not this one.
  const rules = [
    'add table ip broken',
    'add chain ip broken pods { type filter hook prerouting priority -300; }',
    'add rule ip broken pods ip saddr 10.244.31.0/24 ip daddr != 10.99.0.31 drop',
  ]
  await lab.ssh(file, 'w-1', rules.map((rule) => `nft '${rule}'`).join(' && '))
  const { err } = await lab.ok(['machine', 'uncordon', 'w-1', file])

  expect(await listDnsNodes()).toEqual(['cp-1', 'w-2'])
  expect(err).toMatch(/CoreDNS\s+stays\s+on\s+cp-1:\s+the\s+check\s+workload/)

  await lab.ssh(file, 'w-1', 'nft delete table ip broken')
  await lab.ok(['up', file])
  expect(await listDnsNodes()).toEqual(workers)
})

it('it returns to a worker that has rebooted', async () => {
  await lab.ok(['machine', 'reboot', 'w-2', file])

  expect(await listDnsNodes()).toEqual(workers)
})

it('both replicas run on the control plane while the workers are tainted, and check says so', async () => {
  await kubectl('taint', 'node', ...workers, 'gpu=yes:NoSchedule')
  for (const worker of workers) await lab.ok(['machine', 'reboot', worker, file])

  expect(await listDnsNodes()).toEqual(['cp-1', 'cp-1'])
  expect((await lab.ok(['check', file])).out).toContain('CoreDNS runs on cp-1')

  await lab.settled(file)
})

it('up moves them back when the taints are gone', async () => {
  await kubectl('taint', 'node', ...workers, 'gpu-')
  await lab.upTwice(file)

  expect(await listDnsNodes()).toEqual(workers)
})

it('a change of CoreDNS preempts no pod on full workers', async () => {
  for (const worker of workers) await fillNode(worker)
  await lab.upTwice(fileWithLimit('200Mi'))

  expect(await listApplicationPods()).toEqual(['db-w-1', 'db-w-2'])
  expect(await listDnsNodes()).toEqual(workers)
  expect(
    filterServing(await listDnsPods()).map(
      ({ spec }) => spec.containers[0].resources.limits.memory,
    ),
  ).toEqual(['200Mi', '200Mi'])
})

it('it is refused if no node has room', async () => {
  await fillNode('cp-1')
  const { exit, err } = await lab.run(['up', fileWithLimit('220Mi')])

  expect([exit, err]).toEqual([1, expect.stringContaining('Q4513')])
  expect(await listApplicationPods()).toEqual(['db-cp-1', 'db-w-1', 'db-w-2'])
})
