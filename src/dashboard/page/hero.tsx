import type { VNode } from 'preact'
import type { Mark } from '../../drill/report/html/marks.js'
import type { WatchedLayer } from '../../model/snapshot.js'
import type { View } from '../../model/view.js'
import { Badge, HintText, StatusIcon } from './components.js'
import { type HealthSummary, layerLabels } from './health.js'
import { type Clock, isStale } from './time.js'

const getToleranceMark = (toleratedFailures: number): Mark => {
  if (toleratedFailures > 0) return 'good'
  return toleratedFailures === 0 ? 'warn' : 'bad'
}

/** A tile for one redundant tier: the balancers, API servers or etcd members. */
const Layer = ({ layer, clock }: { layer: WatchedLayer; clock: Clock }): VNode => {
  const { total, serving, needed, survives: toleratedFailures } = layer
  const stale = isStale(layer, clock)
  const mark = stale ? 'plain' : getToleranceMark(toleratedFailures)
  const tolerance = toleratedFailures < 0 ? 'Lost' : toleratedFailures
  const getInstanceMark = (index: number): Mark => (index < serving ? 'good' : 'bad')

  return (
    <li class={`layer ${mark}`} data-layer={layer.layer}>
      <h2>{layerLabels[layer.layer].title}</h2>
      <p class="figure">
        <b>{stale ? '?' : tolerance}</b>
        {stale ? ' stale' : toleratedFailures >= 0 && ' more may fail'}
      </p>
      <p class="pips">
        {Array.from({ length: total }, (_, i) => (
          <StatusIcon key={i} mark={stale ? 'plain' : getInstanceMark(i)} />
        ))}
      </p>
      <p class="small">
        {serving} of {total} {stale ? 'served' : 'serve'}, {needed} needed
      </p>
    </li>
  )
}

const layerOrder = Object.keys(layerLabels)

/** The top card: the health summary, and how many more failures each layer survives. */
export const Hero = ({
  view,
  health,
  clock,
}: {
  view: View
  health: HealthSummary
  clock: Clock
}): VNode => {
  const runningCommand =
    !clock.lost && view.activity?.state === 'running' ? view.activity.verb : undefined
  const layers = view.snapshot.layers.toSorted(
    (a, b) => layerOrder.indexOf(a.layer) - layerOrder.indexOf(b.layer),
  )

  return (
    <section class={`card hero ${health.mark}`}>
      <div>
        <Badge mark={health.mark}>{health.word}</Badge>
        <h1 aria-live="polite">{health.headline}</h1>
        <p class="reason">{health.reason}</p>
        {health.hint !== undefined &&
          (runningCommand ? (
            <p class="reason">
              Wait until quorate {runningCommand} has finished before you repair.
            </p>
          ) : (
            <HintText text={health.hint} />
          ))}
      </div>
      <ul class="layers" aria-label="Failures that each layer survives">
        {layers.map((layer) => (
          <Layer key={layer.layer} layer={layer} clock={clock} />
        ))}
      </ul>
    </section>
  )
}
