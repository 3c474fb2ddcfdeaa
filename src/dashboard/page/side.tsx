import type { VNode } from 'preact'
import { milliseconds, moment, plural } from '../../drill/report/format.js'
import type { Due, Snapshot } from '../../model/snapshot.js'
import type { ReportLink } from '../../model/view.js'
import { Chart } from './chart.js'
import type { Sample } from './connection.js'
import { Age, Badge, Card, Command, Folded, Sign } from './parts.js'
import { commandFor } from './remedy.js'
import { type Clock, isStale, roughly, when } from './time.js'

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

  const now = endpoint.ready ? (
    <b>{milliseconds(Math.max(1, endpoint.latencyMs ?? 0))}</b>
  ) : (
    <Badge mark="bad">not ready</Badge>
  )

  return (
    <Card
      title="Endpoint latency"
      aside={isStale(endpoint, clock) ? <Age part={endpoint} clock={clock} /> : now}
    >
      <Chart samples={samples} label="Latency of /readyz through the endpoint" />
      {samples.some((sample) => sample.failed) && <p class="small">Bars are failed requests.</p>}
    </Card>
  )
}

/** The drawing cannot show a leader that is missing, or that is a pod. */
export const Leaders = ({ snapshot: { leases, machines }, clock }: Props): VNode | null => {
  if (
    leases === undefined ||
    leases.items.every(({ holder }) => machines.some((machine) => machine.name === holder))
  ) {
    return null
  }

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

const timesOf = ({ kind, lastMs, dueMs }: Due, clock: Clock): string => {
  const expires = kind === 'certificate' || kind === 'authority'
  const last =
    lastMs === undefined
      ? !expires && 'none yet'
      : `${kind === 'set-aside' ? 'oldest' : 'last'} ${when(lastMs, clock)}`

  if (dueMs === undefined) return last || ''

  const left = dueMs - clock.nowMs
  const next =
    left < 0
      ? `${expires ? 'expired' : 'was due'} ${roughly(-left)} ago`
      : `${expires ? 'expires' : 'due'} in ${roughly(left)}`

  return last ? `${last}, ${next}` : next
}

const DueList = ({ items, clock }: { items: readonly Due[]; clock: Clock }): VNode => (
  <ul class="rows">
    {items.map((item) => (
      <li key={`${item.kind} ${item.what}`}>
        <Sign mark={item.soon ? 'warn' : 'plain'} label={item.soon ? 'needs attention' : 'later'} />
        <div>
          <p>{item.what}</p>
          <p class="small">{timesOf(item, clock)}</p>
          {(item.soon || (item.kind === 'drill' && item.lastMs === undefined)) && item.command && (
            <Command text={item.command} />
          )}
        </div>
      </li>
    ))}
  </ul>
)

export const DueSoon = ({ snapshot: { due }, clock }: Props): VNode | null => {
  if (due === undefined) return null

  const items = due.items.toSorted(
    (a, b) => Number(b.soon) - Number(a.soon) || (a.dueMs ?? Infinity) - (b.dueMs ?? Infinity) || 0,
  )
  const shown = Math.max(2, Math.min(5, items.filter((item) => item.soon).length))

  return (
    <Card title="Due next" aside={isStale(due, clock) && <Age part={due} clock={clock} />}>
      {items.length === 0 && <p class="small">Nothing is due.</p>}
      <DueList items={items.slice(0, shown)} clock={clock} />
      {items.length > shown && (
        <Folded summary={`${items.length - shown} more`}>
          {() => <DueList items={items.slice(shown)} clock={clock} />}
        </Folded>
      )}
    </Card>
  )
}

export const Drift = ({ snapshot: { drift, cluster }, clock }: Props): VNode | null => {
  if (drift === undefined) return null

  const same = drift.steps + drift.edits === 0
  return (
    <Card title="Cluster file" aside={<Age part={drift} clock={clock} />}>
      <p>
        <Sign mark={isStale(drift, clock) ? 'plain' : same ? 'good' : 'warn'} />{' '}
        {same
          ? 'The cluster matches its file.'
          : `${plural(drift.steps, 'step')} to apply, ${plural(drift.edits, 'edit')} by hand.`}
      </p>
      {drift.first.slice(0, 3).map(({ title, machine }) => (
        <p class="small" key={`${machine} ${title}`}>
          {machine ? `${machine}: ${title}` : title}
        </p>
      ))}
      {!same && <Command text={commandFor('plan', cluster)} />}
    </Card>
  )
}

const ReportList = ({ reports }: { reports: readonly ReportLink[] }): VNode => (
  <ul class="rows">
    {reports.map(({ id, startedAt, passed, failed, notEvaluated }) => (
      <li key={id}>
        <Sign mark={failed > 0 ? 'bad' : notEvaluated > 0 || passed === 0 ? 'open' : 'good'} />
        <p class="line">
          <a href={`reports/${encodeURIComponent(id)}`} target="_blank" rel="noreferrer">
            {moment(startedAt)}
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
      <Folded summary={`${reports.length - 3} earlier`}>
        {() => <ReportList reports={reports.slice(3)} />}
      </Folded>
    )}
  </Card>
)
