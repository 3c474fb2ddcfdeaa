import { defaultCluster } from '../../src/config/init.js'
import { getTiming } from '../../src/config/timing.js'
import type { Cluster, MachineSpec } from '../../src/model/cluster.js'
import type { ObservedFinding, ObservedMachine } from '../../src/model/observation.js'

const baseCluster = defaultCluster()

const buildObservedMachine = (
  { roles }: MachineSpec,
  balancer: ObservedMachine,
): ObservedMachine =>
  roles.includes('balancer')
    ? {
        proxy: {
          kind: 'haproxy',
          unit: 'haproxy.service',
          config: '/etc/haproxy/haproxy.cfg',
          socket: '/run/haproxy.sock',
          check: 'http',
          backend: {
            name: 'masters',
            servers: { master1: 'cp-1', master2: 'cp-2', master3: 'cp-3' },
          },
        },
        keepalived: { unit: 'keepalived.service', config: '/etc/keepalived/keepalived.conf' },
        ...balancer,
      }
    : {}

interface Overrides {
  findings?: ObservedFinding[]
  /** Replaces components of both balancers. */
  balancer?: ObservedMachine
  noLogin?: string
  monitorGraceMs?: number
}

/**
 * The default cluster as if a guide had built it: haproxy needs 20 to 30 s to notice an
 * unresponsive API server.
 */
export const kubeadmObserved = ({
  findings = [],
  balancer = {},
  noLogin,
  monitorGraceMs = 50_000,
}: Overrides = {}): Cluster => {
  const defaultTiming = getTiming(baseCluster)
  const backendCheck = {
    ...defaultTiming.backendCheck,
    intervalMs: 10_000,
    fastIntervalMs: 10_000,
    timeoutMs: 5000,
    fall: 2,
  }

  const machines = baseCluster.machines.map((machine) => [
    machine.name,
    machine.name === noLogin ? { noLogin: 'refused' } : buildObservedMachine(machine, balancer),
  ])

  return {
    ...baseCluster,
    observed: {
      at: '2026-01-01T00:00:00Z',
      named: ['root@cp-1'],
      timing: {
        ...defaultTiming,
        backendCheck,
        node: { ...defaultTiming.node, monitorGraceMs, leaseDurationMs: 40_000 },
        etcd: { ...defaultTiming.etcd, silentMs: 0 },
      },
      machines: Object.fromEntries(machines),
      findings,
    },
  }
}

export const finding = (rule: string, fault: string, ms: number | null): ObservedFinding => ({
  rule,
  severity: 'error',
  host: 'lb-1',
  at: { file: '/etc/haproxy/haproxy.cfg', line: 7 },
  message: 'The check is <slow>.',
  consequence: 'Requests fail.',
  faults: [fault],
  outageMs: { [fault]: ms },
})
