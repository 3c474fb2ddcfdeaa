import type { VNode } from 'preact'
import { count, listed, milliseconds, plural } from '../../drill/report/format.js'
import { markOfFault, wordOfFault } from '../../drill/report/html/marks.js'
import type { ClientFigures } from '../../model/event.js'
import type { Activity } from '../../model/view.js'
import { Chart } from './chart.js'
import { Badge, Card, Folded, Sign } from './parts.js'
import { type Clock, roughly, when } from './time.js'

const marks = { done: 'good', failed: 'bad', killed: 'bad', warning: 'warn' } as const

const Clients = ({ clients }: { clients: readonly ClientFigures[] }): VNode => (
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
            <b class={failed > 0 ? 'bad' : ''}>{count(failed)}</b>/{count(requests)}
          </td>
          <td class="n">{failed === 0 ? 'none' : milliseconds(longestMs)}</td>
        </tr>
      ))}
    </tbody>
  </table>
)

const History = ({ activity: { faults, log } }: { activity: Activity }): VNode => (
  <ul class="rows">
    {faults.toReversed().map(({ n, title, verdict, outageMs, reasons }) => (
      <li key={n}>
        <Sign mark={markOfFault(verdict)} label={wordOfFault[verdict]} />
        <div>
          <p>{title}</p>
          <p class="small">
            {[outageMs > 0 ? `outage of ${milliseconds(outageMs)}` : 'no outage', ...reasons].join(
              '; ',
            )}
          </p>
        </div>
      </li>
    ))}
    {log.toReversed().map(({ at, level, text, machine, code }) => (
      <li key={`${at} ${machine} ${text}`}>
        <Sign mark={marks[level]} label={level} />
        <p>
          {text} <span class="small">{[machine, code].filter(Boolean).join(' · ')}</span>
        </p>
      </li>
    ))}
  </ul>
)

const Now = ({ activity: { fault, running } }: { activity: Activity }): VNode | null => {
  if (fault === undefined && running.length === 0) return null

  return (
    <div class="now">
      {fault && (
        <p>
          <b>{fault.title}</b>
          <span class="small">
            {[
              listed(fault.victims),
              fault.phase,
              fault.predictedMs && `predicted ${milliseconds(fault.predictedMs)}`,
            ]
              .filter(Boolean)
              .join(' · ')}
          </span>
        </p>
      )}
      {running.slice(0, 4).map(({ title, machine }) => (
        <p key={`${machine} ${title}`}>
          {machine && <b>{machine} </b>}
          {title}
        </p>
      ))}
      {running.length > 4 && <p class="small">and {running.length - 4} more</p>}
    </div>
  )
}

/** The running change or drill, or the last one. */
export const Run = ({ activity, clock }: { activity: Activity; clock: Clock }): VNode => {
  const { verb, state, done, total, clients, requests, faults, log } = activity
  const failed = faults.filter((fault) => fault.verdict === 'fail').length
  const running = state === 'running'

  const badge = running ? (
    clock.lost ? (
      <Badge mark="open">stale</Badge>
    ) : (
      <span class="badge live">
        running for {roughly(clock.nowMs - Date.parse(activity.startedAt))}
      </span>
    )
  ) : (
    <Badge mark={state === 'done' && failed > 0 ? 'warn' : marks[state]}>
      {state} {when(Date.parse(activity.lastAt), clock)}
    </Badge>
  )

  const samples = requests.map((request) => ({
    atMs: Date.parse(request.at),
    ms: request.slowMs,
    failed: request.failed > 0,
  }))

  const measured = (
    <>
      {clients.length > 0 && <Clients clients={clients} />}
      {samples.length > 1 && (
        <>
          <Chart samples={samples} label="Latency of new connections" />
          <p class="small">New connections, 95th percentile; bars: failures</p>
        </>
      )}
    </>
  )

  return (
    <Card title={`quorate ${verb}`} aside={badge}>
      {running && (
        <progress
          value={done}
          max={Math.max(1, total)}
          aria-label={`Progress of quorate ${verb}`}
        />
      )}
      {total > 0 && (
        <p class="small">
          {done} of {plural(total, verb === 'drill' ? 'fault' : 'step')}
          {failed > 0 && `, ${failed} failed`}
        </p>
      )}
      {running && <Now activity={activity} />}
      {running && measured}
      {faults.length + log.length + clients.length > 0 && (
        <Folded summary="What happened">
          {() => (
            <>
              {!running && measured}
              <History activity={activity} />
            </>
          )}
        </Folded>
      )}
    </Card>
  )
}
