// The dashboard card for a quorate command that runs in another process, such as an upgrade or a
// drill: its progress, its effect on clients, and its log.

import type { VNode } from 'preact'
import { joinNames } from '../../base/join-names.js'
import { formatInteger, formatMs, plural } from '../../drill/report/format.js'
import { faultVerdictLabels, getFaultMark } from '../../drill/report/html/marks.js'
import type { ClientStats } from '../../model/event.js'
import type { Activity } from '../../model/view.js'
import { Chart } from './chart.js'
import { Badge, Card, Collapsible, StatusIcon } from './components.js'
import { type Clock, formatPastTime, formatRoughDuration } from './time.js'

const marks = { done: 'good', failed: 'bad', killed: 'bad', warning: 'warn' } as const
const maxVisibleSteps = 4

const describeOutage = (outageMs: number): string =>
  outageMs > 0 ? `outage of ${formatMs(outageMs)}` : 'no outage'

const countFailedFaults = ({ faults }: Activity): number =>
  faults.filter((fault) => fault.verdict === 'fail').length

const ClientTable = ({ clients }: { clients: readonly ClientStats[] }): VNode => (
  <table>
    <thead>
      <tr>
        <th>Clients</th>
        <th class="n">Failed</th>
        <th class="n">Outage</th>
      </tr>
    </thead>
    <tbody>
      {clients.map(({ name, requests, failed, longestMs, causes = [] }) => (
        <tr key={name}>
          <td>{[name, ...causes].join('; ')}</td>
          <td class="n">
            <b class={failed > 0 ? 'bad' : ''}>{formatInteger(failed)}</b>/{formatInteger(requests)}
          </td>
          <td class="n">{failed === 0 ? 'none' : formatMs(longestMs)}</td>
        </tr>
      ))}
    </tbody>
  </table>
)

const History = ({ activity: { faults, log } }: { activity: Activity }): VNode => (
  <ul class="rows">
    {faults.toReversed().map(({ n, title, verdict, outageMs, reasons }) => (
      <li key={n}>
        <StatusIcon mark={getFaultMark(verdict)} label={faultVerdictLabels[verdict]} />
        <div>
          <p>{title}</p>
          <p class="small">{[describeOutage(outageMs), ...reasons].join('; ')}</p>
        </div>
      </li>
    ))}
    {log.toReversed().map(({ at, level, text, machine, code }) => (
      <li key={`${at} ${machine} ${text}`}>
        <StatusIcon mark={marks[level]} label={level} />
        <p>
          {text} <span class="small">{[machine, code].filter(Boolean).join(' · ')}</span>
        </p>
      </li>
    ))}
  </ul>
)

const CurrentSteps = ({ activity: { fault, running } }: { activity: Activity }): VNode | null => {
  if (fault === undefined && running.length === 0) return null

  return (
    <div class="now">
      {fault && (
        <p>
          <b>{fault.title}</b>
          <span class="small">
            {[
              joinNames(fault.victims),
              fault.phase,
              fault.predictedMs && `predicted ${formatMs(fault.predictedMs)}`,
            ]
              .filter(Boolean)
              .join(' · ')}
          </span>
        </p>
      )}
      {running.slice(0, maxVisibleSteps).map(({ title, machine }) => (
        <p key={`${machine} ${title}`}>
          {machine && <b>{machine} </b>}
          {title}
        </p>
      ))}
      {running.length > maxVisibleSteps && (
        <p class="small">and {running.length - maxVisibleSteps} more</p>
      )}
    </div>
  )
}

const StateBadge = ({ activity, clock }: { activity: Activity; clock: Clock }): VNode => {
  const { state, startedAt, lastAt } = activity
  if (state === 'running') {
    if (clock.lost) return <Badge mark="open">stale</Badge>

    const elapsedMs = clock.nowMs - Date.parse(startedAt)
    return <span class="badge live">running for {formatRoughDuration(elapsedMs)}</span>
  }

  const mark = state === 'done' && countFailedFaults(activity) > 0 ? 'warn' : marks[state]
  return (
    <Badge mark={mark}>
      {state} {formatPastTime(Date.parse(lastAt), clock)}
    </Badge>
  )
}

/** Shows the progress of the running change or drill, or the result of the last one. */
export const ActivityCard = ({ activity, clock }: { activity: Activity; clock: Clock }): VNode => {
  const { verb: command, state, done, total, clients, requests, faults, log } = activity
  const failedFaultCount = countFailedFaults(activity)
  const isRunning = state === 'running'

  const samples = requests.map((request) => ({
    atMs: Date.parse(request.at),
    ms: request.slowMs,
    failed: request.failed > 0,
  }))

  const measurements = (
    <>
      {clients.length > 0 && <ClientTable clients={clients} />}
      {samples.length > 1 && (
        <>
          <Chart samples={samples} label="Latency of new connections" />
          <p class="small">New connections, 95th percentile; bars: failures</p>
        </>
      )}
    </>
  )

  return (
    <Card title={`quorate ${command}`} aside={<StateBadge activity={activity} clock={clock} />}>
      {isRunning && (
        <progress
          value={done}
          max={Math.max(1, total)}
          aria-label={`Progress of quorate ${command}`}
        />
      )}
      {total > 0 && (
        <p class="small">
          {done} of {plural(total, command === 'drill' ? 'fault' : 'step')}
          {failedFaultCount > 0 && `, ${failedFaultCount} failed`}
        </p>
      )}
      {isRunning && <CurrentSteps activity={activity} />}
      {isRunning && measurements}
      {faults.length + log.length + clients.length > 0 && (
        <Collapsible summary="What happened">
          {() => (
            <>
              {!isRunning && measurements}
              <History activity={activity} />
            </>
          )}
        </Collapsible>
      )}
    </Card>
  )
}
