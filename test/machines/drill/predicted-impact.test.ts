// Compares what `doctor` predicts for each workload with what Kubernetes does, while a fault of the
// drill keeps machines powered off.

import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, expect, it, vi } from 'vitest'
import { parseMilliValue } from '../../../src/base/quantity.js'
import { isReady } from '../../../src/client/kubernetes-object.js'
import { isServing, type Pod } from '../../../src/client/kubernetes-pod.js'
import { openFault } from '../../../src/drill/faults/inject/open-fault.js'
import { faultTable } from '../../../src/drill/faults/table.js'
import type { DomainImpact } from '../../../src/impact/report.js'
import { openLab } from '../../../src/lab/lab.js'
import { loadClusterOrDefault } from '../../../src/operate/access/load.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { hostname, spreading } from '../../impact/support/objects.js'
import { type Evidence, isUnschedulable, observeWorkload } from '../../support/impact/observe.js'
import {
  listWorkloads,
  renderSurroundings,
  renderWorkload,
  type Workload,
} from '../../support/impact/workloads.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-impact'
const lab = clusters(name)
const file = lab.file(name, {
  timing: 'fast',
  machines: [
    { ...machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']), zone: 'b' },
    { ...machine('w-1', 31, ['worker']), zone: 'a' },
    { ...machine('w-2', 32, ['worker']), zone: 'a' },
    { ...machine('w-3', 33, ['worker']), zone: 'b' },
  ],
})

const nodeNames = ['cp-1', 'w-1', 'w-2', 'w-3']
const waitOptions = { timeout: 90_000, interval: 1000 }
const outOfService = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute'

/** Conditions have whole seconds, and the controllers send at most 20 requests a second. */
const slackMs = { early: 1000, late: 6000 }

/** How Kubernetes words each predicted reason. */
const messages: Record<string, RegExp> = {
  'insufficient-resources': /Insufficient memory/,
  'host-port': /free ports/,
  'node-selector': /node affinity\/selector/,
  taint: /untolerated taint/,
  'volume-node-affinity': /PersistentVolume's node affinity/,
  'topology-spread': /topology spread constraints/,
  'pod-affinity': /pod affinity rules/,
  'pod-anti-affinity': /anti-affinity rules/,
  'admission-webhook': /failed calling webhook "own-hook/,
}

const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const list = async (...args: string[]) =>
  JSON.parse(await kubectl('get', ...args, '-o', 'json')).items
const listPods = (namespace: string): Promise<Pod[]> => list('pods', '-n', namespace)

const create = (items: object[], ...flags: string[]): Promise<string> => {
  const path = lab.write('objects', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
  return kubectl('create', '-f', path, ...flags)
}

let workloads: Workload[]

beforeAll(async () => {
  await lab.ok(['up', file])

  const [{ status }] = await list('nodes', '-l', `${hostname}=w-1`)
  workloads = listWorkloads(String(Math.round(parseMilliValue(status.allocatable.memory) / 1800)))
})

/** Cordons the other nodes until the pods are scheduled. */
const deployOn = async (nodes: string[], group: Workload[], namespace: string): Promise<void> => {
  const others = nodeNames.filter((node) => !nodes.includes(node))
  await kubectl('cordon', ...others)
  await create(group.map((workload) => renderWorkload(workload, namespace)))

  await vi.waitFor(async () => {
    const pods = await listPods(namespace)
    for (const { name, on = ['w-1'] } of group) {
      const replicas = pods.filter(({ metadata }) => metadata.labels.app === name)
      expect(replicas.map(({ spec }) => spec.nodeName).sort(), name).toEqual(on)
    }
  }, waitOptions)
  await kubectl('uncordon', ...others)
}

const deploy = async (namespace: string): Promise<void> => {
  const { prerequisites, webhooks } = await renderSurroundings(namespace)
  await create(prerequisites)
  await vi.waitFor(() => kubectl('get', 'serviceaccount', 'default', '-n', namespace), waitOptions)

  const getNodes = ({ on = ['w-1'] }: Workload): string => on.join()
  for (const nodes of new Set(workloads.map(getNodes))) {
    const group = workloads.filter((workload) => getNodes(workload) === nodes)
    await deployOn(nodes.split(','), group, namespace)
  }
  await kubectl('wait', 'pods', '--all', '-n', namespace, '--for=condition=Ready', '--timeout=120s')

  // Both webhooks admit pods as long as they run.
  await create([webhooks])
  const guardedPods = workloads
    .filter(({ labels }) => labels)
    .map((workload) => renderWorkload({ ...workload, kind: 'Pod' }, namespace))
  await vi.waitFor(() => create(guardedPods, '--dry-run=server'), waitOptions)
}

const predict = async (domainName: string): Promise<DomainImpact> => {
  const { kubeconfig } = getStateDir(name, 'lab', lab.state)
  const { out } = await lab.run(['doctor', '--kubeconfig', kubeconfig, '-o', 'json'])
  return JSON.parse(out).impact.domains.find(({ domain }) => domain.name === domainName)
}

/** Waits until each pod that is not on a lost node is ready or unschedulable. */
const waitForNewPods = (namespace: string, lostNodes: string[]): Promise<Pod[]> =>
  vi.waitFor(async () => {
    const pods = await listPods(namespace)
    const starting = pods.filter(
      (pod) => !lostNodes.includes(pod.spec.nodeName) && !isReady(pod) && !isUnschedulable(pod),
    )

    expect(starting.map(({ metadata }) => metadata.name)).toEqual([])
    return pods
  }, waitOptions)

/** Does what the hints say, and returns the pods once the old ones are gone. */
const fence = async (namespace: string, nodes: string[]): Promise<Pod[]> => {
  await kubectl('taint', 'node', ...nodes, outOfService)
  await vi.waitFor(async () => {
    const pods = await listPods(namespace)
    expect(pods.filter(({ spec }) => nodes.includes(spec.nodeName)).length).toBe(0)
  }, waitOptions)

  // The scheduler tries a pod again after at most 10 s.
  await sleep(11_000)
  return waitForNewPods(namespace, nodes)
}

/** Holds the fault for `holdMs`, fences its nodes, and reverts everything. */
const runFault = async (id: string, nodes: string[], holdMs: number): Promise<Evidence> => {
  const cluster = await loadClusterOrDefault(file, () => {})
  const machines = openLab(cluster, lab.state)
  const fault = await openFault(
    faultTable.find((spec) => spec.id === id),
    cluster.machines.filter((candidate) => nodes.includes(candidate.name)),
    { cluster, fleet: machines.fleet, lab: machines, id, undoAfterMs: 600_000 },
  )

  const before = await listPods(id)
  expect(before.every(isServing)).toBe(true)

  try {
    await fault.prepare()
    const faultAtMs = Date.now()
    await fault.inject()
    expect(await fault.awaitEffect(20_000)).toMatchObject({ proven: true })

    await sleep(faultAtMs + holdMs - Date.now())
    const unattended = await waitForNewPods(id, nodes)
    const fenced = await fence(id, nodes)
    const failedCreations = await list('events', '-n', id, '--field-selector=reason=FailedCreate')

    return { before, unattended, fenced, failedCreations, faultAtMs }
  } finally {
    await kubectl('delete', 'validatingwebhookconfiguration', id)
    await kubectl('delete', 'namespace', id, '--wait=false')
    await fault.undo()
    await fault.awaitUndone(60_000)
    await machines.fleet.close()
  }
}

const waitForCleanNodes = async (namespace: string, nodes: string[]): Promise<void> => {
  await kubectl('taint', 'node', ...nodes, `${outOfService}-`)
  await vi.waitFor(async () => {
    expect(await listPods(namespace)).toEqual([])
    expect((await list('nodes', ...nodes, 'w-3')).flatMap(({ spec }) => spec.taints ?? [])).toEqual(
      [],
    )
  }, waitOptions)
}

const compare = (impact: DomainImpact, namespace: string, evidence: Evidence): void => {
  const rows = {}

  for (const { name, on = ['w-1'] } of workloads) {
    const isIt = (workload): boolean => workload.namespace === namespace && workload.name === name
    const { recovery } = [...impact.workloads, ...impact.degradedWorkloads].find(isIt) ?? {}
    const observed = observeWorkload(name, evidence)

    const times = [recovery?.afterMs?.min, observed.afterMs, recovery?.afterMs?.max]
    const [minS, observedS, maxS] = times.map((ms) => ms && Math.round(ms / 1000))
    rows[name] = { predicted: recovery?.outcome, observed: observed.outcome, minS, observedS, maxS }

    // A workload that is not listed keeps a replica, and gets the others back.
    const isHit = on.some((node) => impact.nodes.includes(node))
    expect.soft(observed, name).toMatchObject({
      losesAllReplicas: impact.workloads.some(isIt),
      outcome: recovery?.outcome ?? (isHit ? 'automatic' : 'unaffected'),
    })

    if (observed.message && recovery) {
      expect.soft(observed.message, name).toMatch(messages[recovery.reason] ?? recovery.reason)
    }
    if (recovery?.afterMs) {
      expect.soft(observed.afterMs, name).toBeGreaterThan(recovery.afterMs.min - slackMs.early)
      expect.soft(observed.afterMs, name).toBeLessThan(recovery.afterMs.max + slackMs.late)
    }
  }

  console.table(rows)
}

it.each([
  ['worker-power', 'w-1'],
  ['zone-power', 'a'],
])('predicts the fate of each workload in the fault %s', async (fault, domain) => {
  await deploy(fault)
  const impact = await predict(domain)

  const recoveries = impact.workloads
    .filter(({ namespace }) => namespace === fault)
    .map(({ recovery }) => recovery)
  const latestMs = Math.max(...recoveries.map(({ afterMs }) => afterMs?.max ?? 0))

  const evidence = await runFault(fault, impact.nodes, latestMs + slackMs.late)
  await waitForCleanNodes(fault, impact.nodes)

  compare(impact, fault, evidence)
  expect(new Set(recoveries.map(({ outcome }) => outcome))).toEqual(
    new Set(['automatic', 'needs-fencing', 'unschedulable', 'blocked', 'never']),
  )
})

it('refuses a drain before it evicts a pod that its topology spread would leave Pending', async () => {
  const labels = { shop: 'one' }
  const spec = spreading('', hostname, { labelSelector: { matchLabels: labels } })
  for (const node of ['w-1', 'w-2', 'w-3']) {
    await deployOn([node], [{ name: `till-${node}`, on: [node], spec, labels }], 'default')
  }
  await kubectl('wait', 'pods', '--all', '--for=condition=Ready', '--timeout=60s')
  const pods = await kubectl('get', 'pods', '-o', 'name')

  const { exit, err } = await lab.run(['machine', 'drain', 'w-1', file])
  expect([exit, err]).toEqual([1, expect.stringMatching(/Q4301.*till-w-1.*topology\s+spread/s)])
  expect(await kubectl('get', 'pods', '-o', 'name')).toBe(pods)

  // With room in one domain, the same drain works.
  await kubectl('delete', 'deployment', 'till-w-2', '--cascade=foreground')
  await lab.ok(['machine', 'drain', 'w-1', file])
})
