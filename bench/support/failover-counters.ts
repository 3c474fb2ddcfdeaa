import { connect } from 'node:tls'
import { until } from '../../src/base/until.js'
import type { KubernetesObject } from '../../src/client/kubernetes-object.js'
import type { MeasuredCluster } from '../../src/drill/probes/measured-cluster.js'
import { balancers, controlPlanes, type MachineSpec, nodes } from '../../src/model/cluster.js'

/**
 * Events since the start of a cluster. They come from its own counters and logs, because samples
 * miss events while it is slow.
 */
export type Counters = Record<
  'etcdLeader' | 'controllers' | 'virtualIp' | 'restarts' | 'gates' | 'deadNodes',
  number
>

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)

type Lease = KubernetesObject & { spec: { renewTime: string; leaseTransitions: number } }

const listLeases = async ({ connections }: MeasuredCluster): Promise<Lease['spec'][]> => {
  const path = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases'
  const { items } = await connections.anyServer.request((client, signal) =>
    client.list<Lease>(path, { signal, deadlineMs: 10_000 }),
  )

  return items
    .filter(({ metadata }) => /^kube-(controller-manager|scheduler)$/.test(metadata.name ?? ''))
    .map(({ spec }) => spec)
}

/**
 * Waits until both controllers have a leader after this time of day, because a lost lease is taken
 * over only when it has expired.
 */
export const waitForLeaders = (access: MeasuredCluster, after: number): Promise<true> =>
  until(
    { waitsFor: null, everyMs: 300, withinMs: 60_000 },
    async () =>
      (await listLeases(access)).filter(({ renewTime }) => Date.parse(renewTime) > after).length ===
        2 || undefined,
    () => {
      throw new Error('could not measure: a controller has no leader a minute after the overload')
    },
  )

/** How often one of these nodes has become NotReady. */
export const countNotReadyEvents = async (
  { connections }: MeasuredCluster,
  machines: readonly MachineSpec[],
): Promise<number> => {
  const path = '/api/v1/namespaces/default/events'
  type Event = KubernetesObject & {
    reason: string
    count?: number
    involvedObject: { name: string }
  }

  const { items } = await connections.anyServer.request((client, signal) =>
    client.list<Event>(path, { signal, deadlineMs: 10_000 }),
  )
  const nodeEvents = items.filter(({ involvedObject }) =>
    machines.some(({ name }) => name === involvedObject.name),
  )

  return sum(nodeEvents.map(({ reason, count = 1 }) => (reason === 'NodeNotReady' ? count : 0)))
}

/** Throws if a counter cannot be read. */
export const readCounters = async (access: MeasuredCluster): Promise<Counters> => {
  const { cluster, fleet } = access

  const parseNumbers = (text: string, source: string): number[] => {
    if (!/^\d+(\s+\d+)*$/.test(text.trim())) {
      throw new Error(`could not measure: ${source} printed ${JSON.stringify(text)}`)
    }
    return text.trim().split(/\s+/).map(Number)
  }

  const readNumbers = async (machines: readonly MachineSpec[], script: string): Promise<number[]> =>
    (
      await Promise.all(
        machines.map(async ({ name }) =>
          parseNumbers((await fleet.machine(name).sh(script)).stdout, script),
        ),
      )
    ).flat()

  const renderLogCount = (unit: string, text: string): string =>
    `journalctl -u ${unit} -o cat | awk '/${text}/ { n++ } END { print n + 0 }'`

  const controlPlaneMachines = controlPlanes(cluster)
  const [leaders, transitions, holders, restarts, gates] = await Promise.all([
    readNumbers(
      controlPlaneMachines,
      `curl -s -m 10 http://127.0.0.1:2381/metrics | sed -n 's/^etcd_server_leader_changes_seen_total //p'`,
    ),
    listLeases(access).then((leases) => leases.map(({ leaseTransitions }) => leaseTransitions)),
    readNumbers(balancers(cluster), renderLogCount('keepalived', 'Entering MASTER STATE')),
    // A container log is named after the restart count.
    readNumbers(
      controlPlaneMachines,
      `for logs in /var/log/pods/kube-system_*/*/; do ls "$logs" | sort -n | tail -n 1 | cut -d. -f1; done`,
    ),
    readNumbers(controlPlaneMachines, renderLogCount('quorate-api-gate', '^rejecting')),
  ])

  return {
    etcdLeader: Math.max(...leaders),
    controllers: sum(transitions),
    virtualIp: sum(holders),
    restarts: sum(restarts),
    gates: sum(gates),
    deadNodes: await countNotReadyEvents(access, nodes(cluster)),
  }
}

/**
 * Opens watches through the endpoint, each on its own connection. Returns a function that closes
 * them and counts those that had been cut.
 */
export const openWatches = async (
  { cluster, fleet, adminTls }: MeasuredCluster,
  count: number,
): Promise<() => number> => {
  const open = async () => {
    const socket = await fleet.dial(cluster.endpoint.address, cluster.endpoint.port, {
      timeoutMs: 5000,
    })
    const watch = connect({ ...adminTls, socket, servername: 'kubernetes' })
    watch.write('GET /api/v1/services?watch=true HTTP/1.1\r\nHost: kubernetes\r\n\r\n')

    await new Promise((resolve, reject) => {
      watch
        .on('error', reject)
        .once('close', () => reject(new Error('could not measure: a watch was closed at once')))
      watch.once('data', (head) =>
        String(head).startsWith('HTTP/1.1 200') ? resolve(head) : reject(new Error(String(head))),
      )
    })

    return watch.resume()
  }

  const watches = await Promise.all(Array.from({ length: count }, open))
  return () => {
    const cut = watches.filter((watch) => watch.destroyed || watch.readableEnded).length
    for (const watch of watches) watch.destroy()
    return cut
  }
}
