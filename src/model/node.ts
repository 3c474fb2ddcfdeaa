import type { Cluster, MachineSpec } from './cluster.js'

export const kubeletPort = 10_250

export interface DeclaredTaint {
  key: string
  value?: string
  effect: string
}

/** Splits KEY=VALUE:EFFECT or KEY:EFFECT. Cluster file validation checks the parts. */
export const parseTaint = (text: string): DeclaredTaint => {
  const [, key = '', value, rawEffect = ''] = /^([^=:]*)(?:=([^:]*))?(?::(.*))?$/s.exec(text) ?? []
  const effect =
    taintEffects.find((candidate) => candidate.toLowerCase() === rawEffect.toLowerCase()) ??
    rawEffect
  return { key, ...(value ? { value } : {}), effect }
}

export const taintEffects: readonly string[] = ['NoSchedule', 'PreferNoSchedule', 'NoExecute']

export const formatTaint = ({ key, value, effect }: DeclaredTaint): string =>
  `${key}${value ? `=${value}` : ''}:${effect}`

/** The taints that the cluster file declares for a machine. */
export const listDeclaredTaints = ({ taints = [] }: MachineSpec): DeclaredTaint[] =>
  taints.map(parseTaint)

/** The declared taints that block every pod without a matching toleration. */
export const listBlockingTaints = (machine: MachineSpec): DeclaredTaint[] =>
  listDeclaredTaints(machine).filter(({ effect }) => effect !== 'PreferNoSchedule')

/** A cloud controller manager initialises the nodes with this taint, and removes it. */
export const uninitializedTaint: DeclaredTaint = {
  key: 'node.cloudprovider.kubernetes.io/uninitialized',
  value: 'true',
  effect: 'NoSchedule',
}

export const hasCloudProvider = ({ cloudProvider }: Cluster): boolean =>
  cloudProvider === 'external'
export const hasCoredns = ({ dns }: Cluster): boolean => dns.enabled !== false
export const hasKubeProxy = ({ kubeProxy }: Cluster): boolean => kubeProxy?.enabled !== false
