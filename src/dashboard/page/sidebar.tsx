// The cards in the dashboard's side column: endpoint latency, lease holders, upcoming maintenance,
// drift from the cluster file, and drill reports.

import type { VNode } from 'preact'
import { formatMs, formatUtcMinute, plural } from '../../drill/report/format.js'
import type { Mark } from '../../drill/report/html/marks.js'
import type { DueItem, Snapshot } from '../../model/snapshot.js'
import type { ReportLink } from '../../model/view.js'
import { Chart } from './chart.js'
import { Age, Badge, Card, Collapsible, CopyableCommand, StatusIcon } from './components.js'
import type { Sample } from './connection.js'
import { formatClusterCommand } from './hint.js'
import { type Clock, formatPastTime, formatRoughDuration, isStale } from './time.js'

interface Props {
  snapshot: Snapshot
  clock: Clock
}

export const Latency = ({
  snapshot: { endpoint },
  clock,
  samples,
}: Props & { samples: readonly Sample[] }): VNode | null => {
  if (endpoint === undefined) return null

  const currentLatency = endpoint.ready ? (
    <b>{formatMs(Math.max(1, endpoint.latencyMs ?? 0))}</b>
  ) : (
    <Badge mark="bad">not ready</Badge>
  )

  return (
    <Card
      title="Endpoint latency"
      aside={isStale(endpoint, clock) ? <Age part={endpoint} clock={clock} /> : currentLatency}
    >
      <Chart samples={samples} label="Latency of /readyz through the endpoint" />
      {samples.some((sample) => sample.failed) && <p class="small">Bars are failed requests.</p>}
    </Card>
  )
}

/**
 * Lists the lease holders if the topology map cannot show them, because one is missing or is a pod.
 */
export const Leaders = ({ snapshot: { leases, machines }, clock }: Props): VNode | null => {
  if (leases === undefined) return null

  const areAllOnMap = leases.items.every(({ holder }) =>
    machines.some((machine) => machine.name === holder),
  )
  if (areAllOnMap) return null

  return (
    <Card title="Leaders" aside={<Age part={leases} clock={clock} />}>
      {leases.items.map(({ name, holder }) => (
        <p class="line" key={name}>
          {name} {holder === undefined ? <Badge mark="bad">no leader</Badge> : <b>{holder}</b>}
        </p>
      ))}
    </Card>
  )
}

const describeDeadline = (remainingMs: number, expires: boolean): string => {
  if (remainingMs < 0) {
    return `${expires ? 'expired' : 'was due'} ${formatRoughDuration(-remainingMs)} ago`
  }
  return `${expires ? 'expires' : 'due'} in ${formatRoughDuration(remainingMs)}`
}

const describeSchedule = ({ kind, lastMs, dueMs }: DueItem, clock: Clock): string => {
  const expires = kind === 'certificate' || kind === 'authority'
  const phrases: string[] = []

  if (lastMs !== undefined) {
    phrases.push(`${kind === 'set-aside' ? 'oldest' : 'last'} ${formatPastTime(lastMs, clock)}`)
  } else if (!expires) {
    phrases.push('none yet')
  }
  if (dueMs !== undefined) phrases.push(describeDeadline(dueMs - clock.nowMs, expires))

  return phrases.join(', ')
}

const needsAction = ({ soon, kind, lastMs }: DueItem): boolean =>
  soon || (kind === 'drill' && lastMs === undefined)

const DueList = ({ items, clock }: { items: readonly DueItem[]; clock: Clock }): VNode => (
  <ul class="rows">
    {items.map((item) => (
      <li key={`${item.kind} ${item.what}`}>
        <StatusIcon
          mark={item.soon ? 'warn' : 'plain'}
          label={item.soon ? 'needs attention' : 'later'}
        />
        <div>
          <p>{item.what}</p>
          <p class="small">{describeSchedule(item, clock)}</p>
          {needsAction(item) && item.command && <CopyableCommand text={item.command} />}
        </div>
      </li>
    ))}
  </ul>
)

/** Lists upcoming maintenance, such as expiring certificates and due backups. */
export const DueSoon = ({ snapshot: { due }, clock }: Props): VNode | null => {
  if (due === undefined) return null

  // Urgent items first, then by deadline. `|| 0` replaces the NaN of two items without one.
  const items = due.items.toSorted(
    (a, b) => Number(b.soon) - Number(a.soon) || (a.dueMs ?? Infinity) - (b.dueMs ?? Infinity) || 0,
  )
  const visibleCount = Math.max(2, Math.min(5, items.filter((item) => item.soon).length))

  return (
    <Card title="Due next" aside={isStale(due, clock) && <Age part={due} clock={clock} />}>
      {items.length === 0 && <p class="small">Nothing is due.</p>}
      <DueList items={items.slice(0, visibleCount)} clock={clock} />
      {items.length > visibleCount && (
        <Collapsible summary={`${items.length - visibleCount} more`}>
          {() => <DueList items={items.slice(visibleCount)} clock={clock} />}
        </Collapsible>
      )}
    </Card>
  )
}

export const Drift = ({ snapshot: { drift, cluster }, clock }: Props): VNode | null => {
  if (drift === undefined) return null

  const isInSync = drift.steps + drift.edits === 0
  const mark = isInSync ? 'good' : 'warn'

  return (
    <Card title="Cluster file" aside={<Age part={drift} clock={clock} />}>
      <p>
        <StatusIcon mark={isStale(drift, clock) ? 'plain' : mark} />{' '}
        {isInSync
          ? 'The cluster matches its file.'
          : `${plural(drift.steps, 'step')} to apply, ${plural(drift.edits, 'edit')} by hand.`}
      </p>
      {drift.first.slice(0, 3).map(({ title, machine }) => (
        <p class="small" key={`${machine} ${title}`}>
          {machine ? `${machine}: ${title}` : title}
        </p>
      ))}
      {!isInSync && <CopyableCommand text={formatClusterCommand('plan', cluster)} />}
    </Card>
  )
}

const getReportMark = (passed: number, failed: number, notEvaluated: number): Mark => {
  if (failed > 0) return 'bad'
  return notEvaluated > 0 || passed === 0 ? 'open' : 'good'
}

const ReportList = ({ reports }: { reports: readonly ReportLink[] }): VNode => (
  <ul class="rows">
    {reports.map(({ id, startedAt, passed, failed, notEvaluated }) => (
      <li key={id}>
        <StatusIcon mark={getReportMark(passed, failed, notEvaluated)} />
        <p class="line">
          <a href={`reports/${encodeURIComponent(id)}`} target="_blank" rel="noreferrer">
            {formatUtcMinute(startedAt)}
          </a>
          <span class="small">
            {failed > 0 ? `${failed} failed` : `${passed} of ${passed + notEvaluated} passed`}
          </span>
        </p>
      </li>
    ))}
  </ul>
)

export const Reports = ({ reports }: { reports: readonly ReportLink[] }): VNode => (
  <Card title="Drill reports">
    {reports.length === 0 && <p class="small">There is no report of a drill on this computer.</p>}
    <ReportList reports={reports.slice(0, 3)} />
    {reports.length > 3 && (
      <Collapsible summary={`${reports.length - 3} earlier`}>
        {() => <ReportList reports={reports.slice(3)} />}
      </Collapsible>
    )}
  </Card>
)
