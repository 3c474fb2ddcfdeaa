import { bytes, listed, plural } from '../../drill/report/format.js'
import type { CheckResult, NotApplicable } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observed } from '../../model/observed.js'
import type { SetAsideList } from '../../operate/commands/set-aside.js'
import { table } from '../output/table.js'
import { brokenChecks, checksLine, notApplicableLines } from './claims.js'
import { type Mark, marksOf } from './marks.js'
import { drawTopology, type Style } from './topology.js'

export interface Look {
  cluster: Cluster
  observed: Observed
  checks: CheckResult[]
  notApplicable?: NotApplicable[]
  setAside?: Omit<SetAsideList, 'cluster'>
}

/** Kubernetes does not replace the pods of a StatefulSet on a node that does not report. */
const fenceLines = ({ cluster, observed }: Look): string[] =>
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

/** The originals of a host do not count, because they stay until `leave`. */
const setAsideLines = ({ setAside }: Look): string[] => {
  const items = setAside?.items.filter(({ kind }) => kind !== 'original') ?? []
  const unknown = setAside?.unknown.map(({ machine }) => machine) ?? []
  const machines = listed([...new Set(items.map(({ machine }) => machine))])
  const sizeBytes = items.reduce((sum, item) => sum + item.sizeBytes, 0)
  const size = sizeBytes < 2 ** 20 ? 'less than 1 MiB' : bytes(sizeBytes)

  return [
    ...(items.length > 0
      ? [
          `  Set aside on ${machines}: ${plural(items.length, 'item')}, ${size}. To see them: quorate set-aside list`,
        ]
      : []),
    ...(unknown.length > 0
      ? [
          `  Could not see what is set aside on ${listed(unknown)}. To ask again: quorate set-aside list`,
        ]
      : []),
  ]
}

/** Overview of a cluster: topology and current state, then the checks, then the problems. */
export const statusLines = (look: Look, style: Style): string[] => {
  const { cluster, observed, checks } = look
  const { palette } = style
  const title = `${palette.bold(cluster.name)}  ${palette.dim(`Kubernetes ${cluster.kubernetesVersion}, ${cluster.observed ? 'only observed' : `timing ${cluster.timing}`}, seen ${observed.at}`)}`
  const lines = [title, '', ...drawTopology(cluster, marksOf(cluster, observed), style)]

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
      checksLine(checks, style),
      ...brokenChecks(checks, style).map((line) => `  ${line}`),
    )
  }

  lines.push(
    ...notApplicableLines(look.notApplicable ?? [], style),
    ...(cluster.observed ? [] : fenceLines(look)),
  )

  const backup = checks.find((check) => check.id === 'backup/recent' && check.verdict === 'True')
  if (backup) lines.push(`  scheduled backups: ${backup.evidence}`)
  return [...lines, ...setAsideLines(look)]
}

const statusWord = (mark: Mark | undefined): string =>
  ({ good: 'Ready', warn: 'Degraded', bad: 'NotReady', unknown: 'Unknown', plain: 'Unknown' })[
    mark?.level ?? 'unknown'
  ]

/** One machine per row, like `kubectl get nodes`. */
export const statusTable = ({ cluster, observed }: Look): string => {
  const marks = marksOf(cluster, observed)
  const rows = cluster.machines.map((machine) => {
    const member = observed.etcd.find((one) => one.machine === machine.name)
    const server = observed.apiServers.find((candidate) => candidate.machine === machine.name)
    const node = observed.nodes.find((candidate) => candidate.name === machine.name)
    const mark = marks.machines.get(machine.name)

    const etcd = !machine.roles.includes('etcd')
      ? undefined
      : !member?.reachable
        ? '<unknown>'
        : member.memberId !== undefined && member.memberId === member.leaderId
          ? 'leader'
          : member.isLearner
            ? 'learner'
            : 'follower'

    const api = machine.roles.includes('control-plane')
      ? server
        ? server.ready
          ? 'ready'
          : 'not-ready'
        : '<unknown>'
      : undefined

    return [
      machine.name,
      statusWord(mark),
      machine.roles.join(','),
      machine.zone,
      machine.address,
      etcd,
      api,
      node?.kubeletVersion,
      mark?.notes.join(', '),
    ]
  })

  return table(
    ['NAME', 'STATUS', 'ROLES', 'ZONE', 'ADDRESS', 'ETCD', 'API', 'KUBELET', 'NOTES'],
    rows,
  )
}
