import type { DrillReport } from '../../../../src/drill/report/drill-report.js'
import { sampleReport } from './sample.js'

export const smallReportFaultIds = [
  'no-fault',
  'quorum-lost',
  'machine-power-loss-vip',
  'network-vrrp-drop',
  'network-mtu',
]

const hostileFaultIds = [...smallReportFaultIds, 'machine-power-loss-etcd']

/** Builds a report in which every text that comes from another machine starts with `payload`. */
export const buildHostileReport = (payload: string): DrillReport => {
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
        ? `${payload}${value}`
        : value
    }

    if (Array.isArray(value)) return value.map((item) => poison(item, key))
    if (value !== null && typeof value === 'object') {
      return Object.fromEntries(
        Object.entries(value).map(([field, item]) => [field, poison(item, field)]),
      )
    }

    return value
  }

  return poison(
    sampleReport({
      unsafe: true,
      change: (plans) => plans.filter((plan) => hostileFaultIds.includes(plan.id)),
    }),
  ) as DrillReport
}

export const injectionPayload =
  '</title></style><script>window.pwned=1</script><img src=x onerror="window.pwned=1">\'"&<!--]]>'
