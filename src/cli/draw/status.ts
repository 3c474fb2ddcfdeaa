import { formatMemorySize, joinWithAnd, plural } from '../../drill/report/format.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observed } from '../../model/observed.js'
import type { SetAsideList } from '../../operate/commands/set-aside.js'
import { formatTable } from '../output/table.js'
import { renderChecksSummary, renderFailedChecks, renderNotApplicable } from './checks.js'
import { buildMarks, type Mark } from './marks.js'
import { drawTopology, type Style } from './topology.js'

export interface StatusReport {
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  notApplicable?: NotApplicable[]
  setAside?: Omit<SetAsideList, 'cluster'>
}

/**
 * Suggests fencing, because Kubernetes does not replace StatefulSet pods on a node that has stopped
 * reporting.
 */
const renderFenceHints = ({ cluster, observed }: StatusReport): string[] =>
  observed.nodes
    .filter(
      ({ name, ready, reason, fenced }) =>
        !ready &&
        !fenced &&
        reason.startsWith('NodeStatusUnknown') &&
        cluster.machines.some((machine) => machine.name === name),
    )
    .map(
      ({ name }) =>
        `  ${name} does not report. If stateful pods wait for it and it is dead, release them: quorate machine fence ${name}`,
    )

/**
 * Summarises the old etcd data and files that quorate kept when it replaced them. A host's original
 * files do not count, because `quorate leave` needs them.
 */
const renderSetAside = ({ setAside }: StatusReport): string[] => {
  const items = setAside?.items.filter(({ kind }) => kind !== 'original') ?? []
  const unreadMachines = setAside?.unknown.map(({ machine }) => machine) ?? []
  const machines = joinWithAnd([...new Set(items.map(({ machine }) => machine))])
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
      `  Could not see what is set aside on ${joinWithAnd(unreadMachines)}. To try again: quorate set-aside list`,
    )
  }

  return lines
}

/** Renders `quorate status`: topology and current state, then the checks, then the problems. */
export const renderStatus = (status: StatusReport, style: Style): string[] => {
  const { cluster, observed, checks } = status
  const { palette } = style
  const mode = cluster.observed ? 'only observed' : `timing ${cluster.timing}`
  const details = `Kubernetes ${cluster.kubernetesVersion}, ${mode}, seen ${observed.at}`
  const title = `${palette.bold(cluster.name)}  ${palette.dim(details)}`
  const lines = [title, '', ...drawTopology(cluster, buildMarks(cluster, observed), style)]

  const legend = [
    `${palette.green(style.glyphs.good)} good`,
    `${palette.yellow(style.glyphs.warn)} to be watched`,
    `${palette.red(style.glyphs.bad)} bad`,
    `${palette.dim(style.glyphs.unknown)} not seen`,
  ]

  lines.push(`  ${legend.join('   ')}`)
  if (checks.length > 0) {
    lines.push(
      '',
      renderChecksSummary(checks, style),
      ...renderFailedChecks(checks, style).map((line) => `  ${line}`),
    )
  }

  lines.push(
    ...renderNotApplicable(status.notApplicable ?? [], style),
    ...(cluster.observed ? [] : renderFenceHints(status)),
  )

  const backup = checks.find((check) => check.id === 'backup/recent' && check.verdict === 'True')
  if (backup) lines.push(`  scheduled backups: ${backup.evidence}`)
  return [...lines, ...renderSetAside(status)]
}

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
