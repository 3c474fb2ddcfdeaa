import type { HostResult } from '../../operate/reconcile/validation/inspect-hosts.js'
import { formatTable } from '../output/table.js'

const statusNames: Readonly<Record<HostResult['status'], string>> = {
  ready: 'Ready',
  'not-ready': 'NotReady',
  unreachable: 'Unreachable',
  member: 'InCluster',
}

const formatGibibytes = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)}Gi`

/** Renders the table of `quorate preflight`, with one row for each host. */
export const renderHostTable = (hosts: readonly HostResult[]): string =>
  formatTable(
    ['MACHINE', 'ADDRESS', 'STATUS', 'SYSTEM', 'KERNEL', 'CPUS', 'MEMORY', 'DISK', 'LATENCY'],
    hosts.map(({ machine, address, status, facts }) => [
      machine,
      address,
      statusNames[status],
      facts && `${facts.os.id} ${facts.os.version}`,
      facts?.kernel,
      facts && String(facts.cpus),
      facts && formatGibibytes(facts.memoryBytes),
      facts && formatGibibytes(facts.diskFreeBytes),
      facts?.diskLatencyMs === undefined ? undefined : `${facts.diskLatencyMs.toFixed(1)}ms`,
    ]),
  )
