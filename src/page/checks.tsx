import type { VNode } from 'preact'
import type { Snapshot, WatchedCheck } from '../model/snapshot.js'
import { plural } from '../report/format.js'
import { openChecks } from './answer.js'
import { Age, Card, Folded, Remedy, Sign } from './parts.js'
import type { Clock } from './time.js'

const looks = {
  True: { mark: 'good', word: 'passed' },
  False: { mark: 'bad', word: 'failed' },
  Unknown: { mark: 'open', word: 'unknown' },
  NotApplicable: { mark: 'plain', word: 'does not apply' },
} as const

const Check = ({ check }: { check: WatchedCheck }): VNode => {
  const { mark, word } = looks[check.verdict]
  return (
    <li class={mark}>
      <Sign mark={mark} label={word} />
      <div>
        <p class="line">
          <span>
            {check.code && <b class={mark}>{check.verdict === 'False' ? 'Not true: ' : 'Unknown: '}</b>}
            {check.claim}
          </span>
          <code class="small">{[check.id, check.code].filter(Boolean).join(' · ')}</code>
        </p>
        {[check.evidence, ...(check.notes ?? [])].map((text) => (
          <p class="small" key={text}>
            {text}
          </p>
        ))}
        {check.remedy && <Remedy text={check.remedy} />}
      </div>
    </li>
  )
}

const List = ({ checks }: { checks: readonly WatchedCheck[] }): VNode => (
  <ul class="rows">
    {checks.map((check) => (
      <Check key={check.id} check={check} />
    ))}
  </ul>
)

export const Checks = ({ snapshot, clock }: { snapshot: Snapshot; clock: Clock }): VNode => {
  const { checks } = snapshot
  const passed = checks?.items.filter((one) => one.verdict === 'True') ?? []
  const others = checks?.items.filter((one) => one.verdict === 'NotApplicable') ?? []
  return (
    <Card title="Checks" aside={<Age part={checks} clock={clock} />}>
      {checks === undefined && <p class="small">The checks have no result yet.</p>}
      <List checks={openChecks(snapshot)} />
      {passed.length > 0 && <Folded summary={`${plural(passed.length, 'check')} passed`}>{() => <List checks={passed} />}</Folded>}
      {others.length > 0 && <Folded summary={`${others.length} not applicable`}>{() => <List checks={others} />}</Folded>}
    </Card>
  )
}
