// Finds the settings of Kubernetes' node lifecycle controller, which decide when pods are evicted.

import type { Node } from '../client/kubernetes-node.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { toEtcdConfigValue } from '../render/etcd-flags.js'

export interface LifecycleSettings {
  gracePeriodMs: number
  monitorPeriodMs: number
  /** Nodes per second and zone. */
  evictionRate: number
  secondaryEvictionRate: number
  largeZoneSize: number
  unhealthyZoneShare: number
  /** Whether the grace period is Kubernetes' default only because no flags are visible. */
  isAssumed: boolean
}

const controllerManager = 'kube-controller-manager'

const findCommandLine = (pods: readonly Pod[]): string | undefined =>
  pods
    .filter(({ metadata }) => metadata.namespace === 'kube-system')
    .flatMap(({ spec }) => spec?.containers ?? [])
    .map(({ command = [], args = [] }) => [...command, ...args].join(' '))
    .find((commandLine) => commandLine.includes(controllerManager))

/** Kubernetes 1.32 raised it. No kubelet is newer than the control plane. */
const getDefaultGracePeriodMs = (nodes: readonly Node[]): number => {
  const isBefore132 = ({ status }: Node): boolean =>
    Number(/^v1\.(\d+)/.exec(status?.nodeInfo?.kubeletVersion ?? '')?.[1]) < 32

  return nodes.length > 0 && nodes.every(isBefore132) ? 40_000 : 50_000
}

export const findLifecycleSettings = (
  nodes: readonly Node[],
  pods: readonly Pod[],
  knownGracePeriodMs: number | undefined,
): LifecycleSettings => {
  const commandLine = findCommandLine(pods)

  // Go durations are parsed to nanoseconds.
  const readFlag = (name: string, fallback: number, divisor = 1): number => {
    const text = [...(commandLine ?? '').matchAll(new RegExp(`--${name}[= ](\\S+)`, 'g'))].at(
      -1,
    )?.[1]
    const value = text === undefined ? Number.NaN : Number(toEtcdConfigValue(name, text))
    return Number.isFinite(value) ? value / divisor : fallback
  }

  const defaultMs = getDefaultGracePeriodMs(nodes)
  return {
    gracePeriodMs: knownGracePeriodMs ?? readFlag('node-monitor-grace-period', defaultMs, 1e6),
    monitorPeriodMs: readFlag('node-monitor-period', 5000, 1e6),
    evictionRate: readFlag('node-eviction-rate', 0.1),
    secondaryEvictionRate: readFlag('secondary-node-eviction-rate', 0.01),
    largeZoneSize: readFlag('large-cluster-size-threshold', 50),
    unhealthyZoneShare: readFlag('unhealthy-zone-threshold', 0.55),
    isAssumed: commandLine === undefined && knownGracePeriodMs === undefined,
  }
}
