import type { Cluster, MachineSpec, Role } from '../../../src/model/cluster.js'
import type { Timing } from '../../../src/model/timing.js'
import { demo } from '../../support/demo.js'

/** Clusters in the format of config/, small enough to read in a test. */

const machine = (name: string, address: string, zone: string, ...roles: Role[]): MachineSpec => ({
  name,
  address,
  zone,
  roles,
})

export const base = (machines: MachineSpec[], overrides: Partial<Cluster> = {}): Cluster => ({
  ...structuredClone(demo),
  machines,
  ...overrides,
})

/**
 * Three control planes with etcd, two balancers, two workers, three zones: what `up` builds without
 * a file.
 */
export const stacked = (overrides: Partial<Cluster> = {}): Cluster => ({
  ...structuredClone(demo),
  ...overrides,
})

/**
 * The smallest cluster with redundancy: every machine has all roles, and the proxy shares its
 * machine with an API server.
 */
export const colocated = (overrides: Partial<Cluster> = {}): Cluster =>
  base(
    [1, 2, 3].map((n) =>
      machine(`m-${n}`, `10.99.0.2${n}`, 'abc'.charAt(n - 1), 'control-plane', 'etcd', 'balancer'),
    ),
    overrides,
  )

export const externalEtcd = (overrides: Partial<Cluster> = {}): Cluster =>
  base(
    [
      machine('lb-1', '10.99.0.11', 'a', 'balancer'),
      machine('lb-2', '10.99.0.12', 'b', 'balancer'),
      machine('etcd-1', '10.99.0.41', 'a', 'etcd'),
      machine('etcd-2', '10.99.0.42', 'b', 'etcd'),
      machine('etcd-3', '10.99.0.43', 'c', 'etcd'),
      machine('cp-1', '10.99.0.21', 'a', 'control-plane'),
      machine('cp-2', '10.99.0.22', 'b', 'control-plane'),
      machine('w-1', '10.99.0.31', 'c', 'worker'),
    ],
    overrides,
  )

/** Fixed timings, so that golden files change only with the renderers. */
export const fast: Timing = {
  name: 'fast',
  vrrpAdvertMs: 100,
  vrrpCheck: { intervalMs: 250, timeoutMs: 250, fall: 2, rise: 2, restartMs: 600 },
  backendCheck: {
    intervalMs: 500,
    fastIntervalMs: 100,
    downIntervalMs: 250,
    timeoutMs: 250,
    fall: 2,
    rise: 2,
    cutMs: 3000,
  },
  connectMs: 200,
  idleMs: 3_600_000,
  retries: 2,
  etcd: { heartbeatMs: 50, electionMs: 500, readyCheckMs: 500, lookMs: 100, silentMs: 300 },
  lease: { durationMs: 5000, renewMs: 3000, retryMs: 1000 },
  node: {
    statusUpdateMs: 4000,
    monitorGraceMs: 20_000,
    monitorPeriodMs: 2000,
    leaseDurationMs: 20_000,
    tolerationMs: 30_000,
  },
  http2: { readIdleMs: 5000, pingMs: 3000 },
  apiShutdownDelayMs: 3000,
}

export const named = (cluster: Cluster, name: string): MachineSpec => {
  const match = cluster.machines.find((machine) => machine.name === name)
  if (!match) throw new Error(`no machine ${name}`)
  return match
}

/** Pod subnets for tests. config/ calculates the real ones. */
export const getTestPodCidr = (machine: MachineSpec): string =>
  `10.244.${Number(machine.address.split('.')[3])}.0/24`
