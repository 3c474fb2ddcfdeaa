import type { VNode } from 'preact'
import type { WatchedLayer } from '../../model/snapshot.js'
import type { View } from '../../model/view.js'
import { layerWords, type Response } from './answer.js'
import { Badge, Remedy, Sign } from './parts.js'
import { type Clock, isStale } from './time.js'

const Layer = ({ layer, clock }: { layer: WatchedLayer; clock: Clock }): VNode => {
  const { total, serving, needed, survives } = layer
  const stale = isStale(layer, clock)
  const mark = stale ? 'plain' : survives > 0 ? 'good' : survives === 0 ? 'warn' : 'bad'

  return (
    <li class={`layer ${mark}`} data-layer={layer.layer}>
      <h2>{layerWords[layer.layer].title}</h2>
      <p class="figure">
        <b>{stale ? '?' : survives < 0 ? 'Lost' : survives}</b>
        {stale ? ' stale' : survives >= 0 && ' more may fail'}
      </p>
      <p class="pips">
        {Array.from({ length: total }, (_, i) => (
          <Sign key={i} mark={stale ? 'plain' : i < serving ? 'good' : 'bad'} />
        ))}
      </p>
      <p class="small">
        {serving} of {total} {stale ? 'served' : 'serve'}, {needed} needed
      </p>
    </li>
  )
}

const order = Object.keys(layerWords)

export const Hero = ({
  view,
  answer,
  clock,
}: {
  view: View
  answer: Response
  clock: Clock
}): VNode => {
  const busy = !clock.lost && view.activity?.state === 'running' ? view.activity.verb : undefined
  const layers = view.snapshot.layers.toSorted(
    (a, b) => order.indexOf(a.layer) - order.indexOf(b.layer),
  )

  return (
    <section class={`card hero ${answer.mark}`}>
      <div>
        <Badge mark={answer.mark}>{answer.word}</Badge>
        <h1 aria-live="polite">{answer.headline}</h1>
        <p class="reason">{answer.reason}</p>
        {answer.remedy !== undefined &&
          (busy ? (
            <p class="reason">Wait until quorate {busy} has ended before you repair.</p>
          ) : (
            <Remedy text={answer.remedy} />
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
