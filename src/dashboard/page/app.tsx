import { render, type VNode } from 'preact'
import { plural } from '../../drill/report/format.js'
import { ActivityCard } from './activity.js'
import { Checks } from './checks.js'
import { Badge } from './components.js'
import { type ConnectionState, connect } from './connection.js'
import { summarizeHealth } from './health.js'
import { Hero } from './hero.js'
import { Impact } from './impact.js'
import { Machines } from './machines.js'
import { Drift, DueSoon, Latency, Leaders, Reports } from './sidebar.js'
import { formatTimeOfDay } from './time.js'

/** The root component of the dashboard. It is rendered again after every server message. */
const Page = ({ view, samples, ...clock }: ConnectionState): VNode => {
  if (view === undefined) {
    return (
      <p class="waiting">
        {clock.lost ? 'quorate dashboard does not respond.' : 'Connecting to quorate…'}
      </p>
    )
  }

  const { snapshot, activity, reports } = view
  const { name, version, balancer, observed, hostedBy } = snapshot.cluster
  const health = summarizeHealth(snapshot, clock)

  // The title shows the health even while the tab is in the background.
  const title = `${health.word}: ${name} · quorate`
  if (document.title !== title) document.title = title

  const facts = [
    `Kubernetes ${version}`,
    plural(snapshot.machines.length, 'machine'),
    balancer,
    observed && 'observed',
    hostedBy && `hosted by ${hostedBy}`,
  ]

  const activityCard = activity && <ActivityCard activity={activity} clock={clock} />
  const isRunning = activity?.state === 'running'
  return (
    <div class={clock.lost ? 'page lost' : 'page'}>
      <header class="top">
        <p>
          <b>{name}</b> {facts.filter(Boolean).join(' · ')}
        </p>
        <p role="status">
          {clock.lost ? (
            <Badge mark="bad">Disconnected since {formatTimeOfDay(clock.nowMs)}</Badge>
          ) : (
            <span class="badge live">Connected</span>
          )}
        </p>
      </header>
      <main>
        {snapshot.troubles.map((text) => (
          <p class="trouble" role="alert" key={text}>
            {text}
          </p>
        ))}
        <Hero view={view} health={health} clock={clock} />
        <div class={isRunning ? 'columns busy' : 'columns'}>
          <div class="wide">
            <Machines snapshot={snapshot} clock={clock} />
            <Checks snapshot={snapshot} clock={clock} />
            <Impact snapshot={snapshot} clock={clock} />
          </div>
          <div class="side">
            {isRunning && activityCard}
            <Latency snapshot={snapshot} clock={clock} samples={samples} />
            <Leaders snapshot={snapshot} clock={clock} />
            <DueSoon snapshot={snapshot} clock={clock} />
            <Drift snapshot={snapshot} clock={clock} />
            {!isRunning && activityCard}
            <Reports reports={reports} />
          </div>
        </div>
      </main>
    </div>
  )
}

const root = document.getElementById('app') ?? document.body
root.replaceChildren()
connect((state) => render(<Page {...state} />, root))
