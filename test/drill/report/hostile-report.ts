import type { DrillReport } from '../../../src/drill/report/drill-report.js'
import { sampleReport } from './sample.js'

export const few = [
  'no-fault',
  'quorum-lost',
  'machine-power-loss-vip',
  'network-vrrp-drop',
  'network-mtu',
]

const dangerous = [...few, 'machine-power-loss-etcd']

/** Replaces every text of a report that comes from another machine. */
export const hostile = (bad: string): DrillReport => {
  const poison = (value: unknown, key?: string): unknown => {
    if (typeof value === 'string') {
      return key !== undefined &&
        [
          'name',
          'title',
          'says',
          'role',
          'label',
          'evidence',
          'claim',
          'formula',
          'endpoint',
          'address',
          'cpuModel',
          'domain',
          'kernel',
          'os',
          'against',
          'zone',
          'probe',
          'id',
          'quorate',
          'kubernetesVersion',
          'balancer',
          'because',
        ].includes(key)
        ? `${bad}${value}`
        : value
    }

    if (Array.isArray(value)) return value.map((one) => poison(one, key))
    if (value !== null && typeof value === 'object') {
      return Object.fromEntries(Object.entries(value).map(([k, one]) => [k, poison(one, k)]))
    }

    return value
  }

  return poison(
    sampleReport({
      unsafe: true,
      change: (plans) => plans.filter((plan) => dangerous.includes(plan.id)),
    }),
  ) as DrillReport
}

export const attack =
  '</title></style><script>window.pwned=1</script><img src=x onerror="window.pwned=1">\'"&<!--]]>'
