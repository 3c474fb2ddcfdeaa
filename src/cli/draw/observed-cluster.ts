import { escapeUnprintable } from '../../base/printable.js'
import { plural } from '../../drill/report/format.js'
import { hasVirtualIp } from '../../model/cluster.js'
import type { ObservedCluster } from '../../operate/commands/observe.js'
import { userEndpointUrl } from '../../render/endpoint.js'
import { countFindings } from './findings.js'

/**
 * Renders the result of `quorate adopt --observe`. `loginFlags` are the flags with which the hosts
 * were reached.
 */
export const renderObservedCluster = (
  { cluster, unexamined }: ObservedCluster,
  loginFlags: string,
): string => {
  const { name, machines, kubernetesVersion, observed } = cluster
  const rows = [
    ['MACHINE', 'ADDRESS', 'ROLES'],
    ...machines.map((machine) => [
      machine.name,
      machine.address,
      `${machine.roles.join(', ')}${observed.machines[machine.name]?.noLogin ? ' (no login)' : ''}`,
    ]),
  ]

  const columnWidth = (column: number): number =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)) + 2

  const { errors, warnings } = countFindings(observed.findings)
  const doctorSummary = `doctor finds ${plural(errors, 'error')} and ${plural(warnings, 'warning')}.`
  const balancerNote = hasVirtualIp(cluster) ? ` (${cluster.balancer.replace('-', ' and ')})` : ''

  return [
    ...rows.map(
      ([machine = '', address = '', roles]) =>
        `${machine.padEnd(columnWidth(0))}${address.padEnd(columnWidth(1))}${roles}`,
    ),
    '',
    ...(unexamined.length > 0
      ? ['Not examined', ...unexamined.map(({ what, reason }) => `  ${what}: ${reason}`), '']
      : []),
    `This computer observes ${name} now: Kubernetes ${kubernetesVersion} at ${userEndpointUrl(cluster)}${balancerNote}.`,
    `Nothing was changed on the cluster. ${doctorSummary}`,
    '',
    'Next',
    ...(observed.findings.length > 0
      ? [`  quorate doctor --ssh ${observed.named.join(' ')}${loginFlags}`]
      : []),
    ...['check', 'backup create', 'drill'].map((command) => `  quorate ${command} ${name}`),
  ]
    .map((line) => `${escapeUnprintable(line)}\n`)
    .join('')
}
