import { joinNames } from '../../base/join-names.js'
import { formatMemorySize, plural } from '../../drill/report/format.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observed } from '../../model/observed.js'
import type { SetAsideList } from '../../operate/commands/set-aside-list.js'
import type { EarlyStatus } from '../../operate/commands/status.js'
import { formatTable } from '../output/table.js'
import {
  renderChecksCount,
  renderChecksSummary,
  renderFailedChecks,
  renderNotApplicable,
  renderSymptoms,
} from './checks.js'
import { formatMachineList, maxMachineNames } from './differences.js'
import { buildMarks, type Mark } from './marks.js'
import { renderReleasedVolumes } from './released-volumes.js'
import { drawTopology, type Style } from './topology.js'

export interface StatusReport {
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  notApplicable?: NotApplicable[]
  setAside?: Omit<SetAsideList, 'cluster'>
}

const maxFenceHints = 3

/**
 * Suggests fencing, because Kubernetes does not replace StatefulSet pods on a node that has stopped
 * reporting.
 */
const renderFenceHints = ({ cluster, observed }: StatusReport): string[] => {
  const names = observed.nodes
    .filter(
      ({ name, ready, reason, fenced }) =>
        !ready &&
        !fenced &&
        reason.startsWith('NodeStatusUnknown') &&
        cluster.machines.some((machine) => machine.name === name),
    )
    .map(({ name }) => name)

  if (names.length > maxFenceHints) {
    return [
      `  ${names.join(', ')} do not report. If stateful pods wait for one that is dead, release them: quorate machine fence NAME`,
    ]
  }

  return names.map(
    (name) =>
      `  ${name} does not report. If stateful pods wait for it and it is dead, release them: quorate machine fence ${name}`,
  )
}

const describeMachines = (names: readonly string[]): string =>
  names.length > maxMachineNames ? formatMachineList(names) : joinNames(names)

/**
 * Summarises the old etcd data and files that quorate kept when it replaced them. A host's original
 * files do not count, because `quorate leave` needs them.
 */
const renderSetAside = ({ setAside }: StatusReport): string[] => {
  const items = setAside?.items.filter(({ kind }) => kind !== 'original') ?? []
  const unreadMachines = setAside?.unknown.map(({ machine }) => machine) ?? []
  const machines = describeMachines([...new Set(items.map(({ machine }) => machine))])
  const sizeBytes = items.reduce((sum, item) => sum + item.sizeBytes, 0)
  const size = sizeBytes < 2 ** 20 ? 'less than 1 MiB' : formatMemorySize(sizeBytes)

  const lines: string[] = []
  if (items.length > 0) {
    lines.push(
      `  Set aside on ${machines}: ${plural(items.length, 'item')}, ${size}. To see them: quorate set-aside list`,
    )
  }
  if (unreadMachines.length > 0) {
    lines.push(
      `  Could not see what is set aside on ${describeMachines(unreadMachines)}. To try again: quorate set-aside list`,
    )
  }

  return lines
}

/** The title, the diagram and its legend. */
const renderTopology = (cluster: Cluster, observed: Observed, style: Style): string[] => {
  const { palette } = style
  const mode = cluster.observed ? 'only observed' : `timing ${cluster.timing}`
  const details = `Kubernetes ${cluster.kubernetesVersion}, ${mode}, seen ${observed.at}`
  const title = `${palette.bold(cluster.name)}  ${palette.dim(details)}`

  const legend = [
    `${palette.green(style.glyphs.good)} good`,
    `${palette.yellow(style.glyphs.warn)} to be watched`,
    `${palette.red(style.glyphs.bad)} bad`,
    `${palette.dim(style.glyphs.unknown)} not seen`,
  ]

  const diagram = drawTopology(cluster, buildMarks(cluster, observed), style)
  return [title, '', ...diagram, `  ${legend.join('   ')}`]
}

/** The problems with their causes and hints, then what else the operator should know. */
const renderFindings = (status: StatusReport, style: Style): string[] => {
  const { cluster, checks } = status
  const backup = checks.find((check) => check.id === 'backup/recent' && check.verdict === 'True')

  return [
    ...renderFailedChecks(checks, style).map((line) => `  ${line}`),
    ...renderNotApplicable(status.notApplicable ?? [], style),
    ...(cluster.observed ? [] : renderFenceHints(status)),
    ...(backup ? [`  scheduled backups: ${backup.evidence}`] : []),
    ...renderSetAside(status),
    ...renderReleasedVolumes(status.setAside?.volumes ?? [], style),
  ]
}

/** Renders what `quorate status` shows first: the topology, and the required checks. */
export const renderFirstScreen = (
  { cluster, observed, checks }: EarlyStatus,
  style: Style,
): string[] => [
  ...renderTopology(cluster, observed, style),
  '',
  renderChecksCount(checks, style, 'necessary checks'),
  ...renderSymptoms(checks, style).map((line) => `  ${line}`),
]

/** Says what follows the first screen. */
export const renderPending = ({ checks, advisoryCount }: EarlyStatus, style: Style): string[] => {
  const pending = [
    ...(advisoryCount > 0 ? [plural(advisoryCount, 'advisory check')] : []),
    ...(checks.some(({ verdict }) => verdict === 'False') ? ['the diagnosis'] : []),
  ]

  return pending.length > 0 ? [style.palette.dim(`  waiting for ${joinNames(pending)}`)] : []
}

/** Renders the lines that follow the first screen. The last one counts all checks. */
export const renderConclusion = (status: StatusReport, style: Style): string[] => {
  const findings = renderFindings(status, style)
  const paragraph = findings.length > 0 ? ['', ...findings, ''] : []

  return [...paragraph, renderChecksSummary(status.checks, style)]
}

/** Renders one round of `--watch`. The count precedes the problems, which may not fit the screen. */
export const renderStatus = (status: StatusReport, style: Style): string[] => [
  ...renderTopology(status.cluster, status.observed, style),
  '',
  renderChecksSummary(status.checks, style),
  ...renderFindings(status, style),
]

const formatStatus = (mark: Mark | undefined): string =>
  ({ good: 'Ready', warn: 'Degraded', bad: 'NotReady', unknown: 'Unknown', plain: 'Unknown' })[
    mark?.level ?? 'unknown'
  ]

const describeEtcdRole = (observed: Observed, name: string): string => {
  const member = observed.etcd.find(({ machine }) => machine === name)
  if (!member?.reachable) return '<unknown>'
  if (member.memberId !== undefined && member.memberId === member.leaderId) return 'leader'

  return member.isLearner ? 'learner' : 'follower'
}

const describeApiServer = (observed: Observed, name: string): string => {
  const server = observed.apiServers.find(({ machine }) => machine === name)
  if (!server) return '<unknown>'

  return server.ready ? 'ready' : 'not-ready'
}

/** Renders one row for each machine, like `kubectl get nodes`. */
export const renderStatusTable = ({ cluster, observed }: StatusReport): string => {
  const marks = buildMarks(cluster, observed)
  const rows = cluster.machines.map((machine) => {
    const node = observed.nodes.find((candidate) => candidate.name === machine.name)
    const mark = marks.machines.get(machine.name)

    return [
      machine.name,
      formatStatus(mark),
      machine.roles.join(','),
      machine.zone,
      machine.address,
      machine.roles.includes('etcd') ? describeEtcdRole(observed, machine.name) : undefined,
      machine.roles.includes('control-plane')
        ? describeApiServer(observed, machine.name)
        : undefined,
      node?.kubeletVersion,
      mark?.notes.join(', '),
    ]
  })

  return formatTable(
    ['NAME', 'STATUS', 'ROLES', 'ZONE', 'ADDRESS', 'ETCD', 'API', 'KUBELET', 'NOTES'],
    rows,
  )
}
