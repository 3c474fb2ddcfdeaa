// Fast failover must do no harm. Harm is a failed request that would have succeeded without it, or
// a pod that is not ready 15 s after its node is back.

import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { monotonicMs, pause } from '../../../src/base/clock.js'
import { isReady } from '../../../src/client/kubernetes-object.js'
import { openFault } from '../../../src/drill/faults/inject/open-fault.js'
import { definePacketFault } from '../../../src/drill/faults/table/packet-fault.js'
import { faultTable } from '../../../src/drill/faults/table.js'
import { defaultRates } from '../../../src/drill/probes/clients/protocol.js'
import { scaleRates } from '../../../src/drill/probes/pace.js'
import { startPacedClients } from '../../../src/drill/probes/paced-clients.js'
import { findRunningTarget, openReadOnlySession } from '../../../src/operate/access/find-target.js'
import { toMeasuredCluster } from '../../../src/operate/change/measured-cluster.js'
import { readExampleSpec } from '../../support/drill/drilled.js'
import { clusters } from '../../support/lab/clusters.js'

const name = 't-fast-failover'
const lab = clusters(name)
const spec = { ...readExampleSpec('stacked'), fastFailover: true }
const file = lab.file(name, spec)

const unit = 'quorate-fast-failover.service'
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']
const balancers = ['lb-1', 'lb-2']
const workers = ['w-1', 'w-2']
const maxUnreadyMs = 15_000
/** A request in a pod times out after this time, and only then has its result. */
const resultDelayMs = 2500

let session: Awaited<ReturnType<typeof openReadOnlySession>>
let scope: Parameters<typeof openFault>[2]
let clients: Awaited<ReturnType<typeof startPacedClients>> | undefined
let faultCount = 0

beforeAll(async () => {
  await lab.ok(['up', file])
  vi.stubEnv('QUORATE_STATE', lab.state)

  const options = { emit: () => {}, signal: new AbortController().signal }
  const target = await findRunningTarget(file, options.emit)
  session = await openReadOnlySession(target, options)
  scope = { cluster: session.cluster, fleet: session.fleet, ...target.provider.faultAccess }

  const access = await toMeasuredCluster(session, target.provider)
  clients = await startPacedClients(access, { rates: scaleRates(defaultRates, 0.1) })
  await clients.beginSet('harm')
})

const stopClients = async () => {
  await clients?.stop()
  clients = undefined
}

afterAll(async () => {
  await stopClients()
  await session?.close()
  vi.unstubAllEnvs()
})

// Otherwise, several short partitions would add up to the grace period.
beforeEach(() =>
  vi.waitFor(
    async () => {
      const { items } = await list('/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases')
      const ages = items.map((lease) => Date.now() - Date.parse(lease.spec.renewTime))
      expect(Math.max(...ages)).toBeLessThan(3000)
    },
    { timeout: 30_000, interval: 250 },
  ),
)

const list = (path) => session.connections.anyServer.request((client) => client.list(path))

const findMachines = (names) =>
  session.cluster.machines.filter((machine) => names.includes(machine.name))
const listAddresses = (names) => findMachines(names).map(({ address }) => address)
const findFault = (id) => faultTable.find((fault) => fault.id === id)
const dropPackets = (rules) => definePacketFault({ title: 'Dropped packets', drop: () => rules })

const cutFrom = (addresses) =>
  dropPackets({
    incoming: addresses.map((address) => `ip saddr ${address}`),
    outgoing: addresses.map((address) => `ip daddr ${address}`),
  })

const cutFromControlPlane = () =>
  cutFrom([...listAddresses([...controlPlanes, ...balancers]), spec.endpoint.address])

/** Keeps a fault active during `work`, and requires the proofs of its effect and its end. */
const withFault = async (faultSpec, victims, work) => {
  const options = { ...scope, id: `harm-${++faultCount}`, undoAfterMs: 120_000 }
  const fault = await openFault(faultSpec, findMachines(victims), options)

  await fault.prepare()
  try {
    await fault.inject()
    const [effect] = await Promise.all([fault.awaitEffect(20_000), work()])
    expect(effect).toMatchObject({ proven: true })
  } finally {
    await fault.undo()
    expect(await fault.awaitUndone(30_000)).toMatchObject({ proven: true })
  }
}

/** Like a virtual machine that its hypervisor has paused: not even its kernel responds. */
const pauseWorker = (durationMs) =>
  withFault(dropPackets({ incoming: ['all'], outgoing: ['all'] }), ['w-1'], async () => {
    await scope.lab.freeze('w-1')
    await pause(durationMs).finally(() => scope.lab.thaw('w-1'))
  })

const countVerdicts = async () => {
  const script = `journalctl --sync; journalctl -qu ${unit} | grep -c 'lost: ' || true`
  const results = await Promise.all(
    controlPlanes.map((machine) => session.fleet.machine(machine).sh(script)),
  )

  return results.reduce((sum, { stdout }) => sum + Number(stdout), 0)
}

const listUnreadyPods = async () => {
  const { items } = await list('/api/v1/pods')

  return items
    .filter((pod) => pod.spec.nodeName === 'w-1' && !isReady(pod))
    .map(({ metadata }) => metadata.name.split('-')[0])
    .sort()
}

const waitForMarks = () =>
  vi.waitFor(async () => expect(await listUnreadyPods()).toEqual(['coredns', 'probe']), {
    timeout: 12_000,
    interval: 250,
  })

const expectPodsToReturn = async () => {
  const backAtMs = monotonicMs()
  await vi.waitFor(async () => expect(await listUnreadyPods()).toEqual([]), {
    timeout: maxUnreadyMs,
    interval: 250,
  })
  console.log(`the pods were ready ${Math.round(monotonicMs() - backAtMs)} ms after their node`)
}

/** Of the requests to the test Service and to CoreDNS, from the pods on these machines. */
const expectNoFailedRequest = async (fromMs, machines = workers) => {
  const toMs = monotonicMs() + 1000
  await pause(1000 + resultDelayMs)

  const series = clients
    .series(fromMs, toMs)
    .filter(({ probe }) => ['pod to Service to pod', 'DNS'].includes(probe))
    .filter(({ server }) => machines.includes(server))
  expect(series).toHaveLength(2 * machines.length)

  for (const { probe, server, samples } of series) {
    expect(samples.length, `${probe} on ${server}`).toBeGreaterThan(0)
    expect(
      samples.filter((sample) => !sample.ok && !sample.void),
      `${probe} on ${server}`,
    ).toEqual([])
  }
}

const expectNoVerdict = async (work) => {
  const countBefore = await countVerdicts()
  await work()

  expect(await countVerdicts()).toBe(countBefore)
  expect(await listUnreadyPods()).toEqual([])
}

const hold = () => pause(7000)
const dropProbes = () => dropPackets({ incoming: ['tcp dport 10250'] })

const withMildOverload = (id, parameters, work) => {
  const { mechanism, ...fault } = findFault(id)
  const getParameters = (context) => ({ ...mechanism.parameters(context), ...parameters })
  const mildFault = { ...fault, mechanism: { ...mechanism, parameters: getParameters } }

  return withFault(mildFault, controlPlanes, work)
}

it.each([
  ['workers are cut off from the API', () => withFault(findFault('workers-cut'), workers, hold)],
  [
    'control planes are cut off from the workers',
    () => withFault(cutFrom(listAddresses(controlPlanes)), workers, hold),
  ],
  [
    'workers reach neither the control planes nor the API',
    () => withFault(cutFromControlPlane(), workers, hold),
  ],
  [
    'a firewall drops only the probes, and then the kubelet stops',
    () =>
      withFault(dropProbes(), ['w-1'], async () => {
        await hold()
        await withFault(findFault('kubelet-stop'), ['w-1'], hold)
      }),
  ],
  ['a kubelet stops and starts', () => withFault(findFault('kubelet-stop'), ['w-1'], hold)],
  [
    'the control planes are mildly short of CPU time',
    () => withMildOverload('overload-processor', { percent: 80 }, () => pause(12_000)),
  ],
  [
    'the API servers are mildly overloaded with lists',
    () => withMildOverload('overload-lists', { parallel: 15 }, () => pause(12_000)),
  ],
])('does nothing if %s', async (_, work) => {
  const fromMs = monotonicMs()
  await expectNoVerdict(async () => {
    await work()
    await expectNoFailedRequest(fromMs)
  })
})

it('does nothing if a node is paused for 2 s', () =>
  expectNoVerdict(async () => {
    await pauseWorker(2000)
    await expectNoFailedRequest(monotonicMs())
  }))

it('fails no request after a node was paused for 10 s, and its pods return', async () => {
  await Promise.all([pauseWorker(10_000), waitForMarks()])

  const backAtMs = monotonicMs()
  await expectPodsToReturn()
  await expectNoFailedRequest(backAtMs, ['w-2'])
})

it('does nothing if it is paused or killed itself', () =>
  expectNoVerdict(async () => {
    const fromMs = monotonicMs()
    const signal = (machine, type) => lab.ssh(file, machine, `systemctl kill -s ${type} ${unit}`)

    await Promise.all([signal('cp-1', 'KILL'), signal('cp-2', 'STOP'), signal('cp-3', 'STOP')])
    await hold()
    await Promise.all([signal('cp-2', 'CONT'), signal('cp-3', 'CONT')])

    await expectNoFailedRequest(fromMs)
    await vi.waitFor(() => lab.ok(['check', file]), { timeout: 60_000, interval: 1000 })
  }))

it('fails no request in a false alarm, which one control plane alone can raise', async () => {
  await lab.ssh(file, 'cp-1', `systemctl stop ${unit}`)
  await lab.ssh(file, 'cp-2', `systemctl disable --now ${unit}`)

  const fromMs = monotonicMs()
  await withFault(cutFromControlPlane(), ['w-1'], () => Promise.all([hold(), waitForMarks()]))
  await expectPodsToReturn()
  await expectNoFailedRequest(fromMs)
})

it('check names the stopped services, and up starts them', async () => {
  await stopClients()

  const { exit, out, err } = await lab.run(['check', file])
  expect(exit).toBe(4)
  expect(out + err).toContain('cp-1: stopped; cp-2: stopped')

  await lab.upTwice(file)
  expect(await lab.ssh(file, 'cp-2', `systemctl is-enabled ${unit}`)).toContain('enabled')
})

it('runs without root', async () => {
  const script = `ps -o uid= -p "$(systemctl show --value -p MainPID ${unit})"`
  expect(Number(await lab.ssh(file, 'cp-1', script))).toBeGreaterThan(0)
})

it('leaves no file and no object when it is switched off', async () => {
  await lab.upTwice(lab.file(name, { ...spec, fastFailover: false }))

  const kinds = [
    'serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings',
    'validatingadmissionpolicies,validatingadmissionpolicybindings',
  ]
  const { out } = await lab.kubectl(file, 'get', kinds.join(), '-A', '-o', 'name')
  expect(out).not.toContain('fast-failover')

  const directories = '/etc /usr/local/libexec /var/lib/quorate/written /run'
  for (const machine of controlPlanes) {
    const script = `find ${directories} -xdev -name '*fast-failover*'`
    expect(await lab.ssh(file, machine, script)).toBe('')
  }
})
