import type { VNode } from 'preact'
import { plural } from '../../drill/report/format.js'
import type { Snapshot, WatchedCheck } from '../../model/snapshot.js'
import { openChecks } from './answer.js'
import { Age, Badge, Card, Folded, Remedy, Sign } from './parts.js'
import { type Clock, isStale } from './time.js'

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
            {check.code && (
              <b class={mark}>{check.verdict === 'False' ? 'Not true: ' : 'Unknown: '}</b>
            )}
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

/** One badge for each first part of the ids, with its worst verdict. */
const Areas = ({ checks, stale }: { checks: readonly WatchedCheck[]; stale: boolean }): VNode => {
  const areaOf = ({ id }: WatchedCheck): string => id.replace(/\/.*/, '')
  return (
    <p class="areas">
      {[...new Set(checks.map(areaOf))].map((area) => {
        const verdicts = checks
          .filter((check) => areaOf(check) === area)
          .map((check) => check.verdict)
        const worst =
          (['False', 'Unknown'] as const).find((one) => verdicts.includes(one)) ?? 'True'

        return (
          <Badge key={area} mark={stale ? 'plain' : looks[worst].mark}>
            {area} {verdicts.filter((verdict) => verdict === 'True').length}/{verdicts.length}
          </Badge>
        )
      })}
    </p>
  )
}

export const Checks = ({ snapshot, clock }: { snapshot: Snapshot; clock: Clock }): VNode => {
  const { checks } = snapshot
  const open = openChecks(snapshot)

  // One failure makes many other checks unknown.
  const shown = open.filter((one) => one.verdict === 'False').length || 3
  const passed = checks?.items.filter((item) => item.verdict === 'True') ?? []
  const others = checks?.items.filter((item) => item.verdict === 'NotApplicable') ?? []

  return (
    <Card title="Checks" aside={<Age part={checks} clock={clock} />}>
      {checks === undefined && <p class="small">The checks have no result yet.</p>}
      <Areas
        checks={checks?.items.filter((item) => item.verdict !== 'NotApplicable') ?? []}
        stale={isStale(checks, clock)}
      />
      <List checks={open.slice(0, shown)} />
      {open.length > shown && (
        <Folded summary={`${plural(open.length - shown, 'check')} without a result`}>
          {() => <List checks={open.slice(shown)} />}
        </Folded>
      )}
      {passed.length > 0 && (
        <Folded summary={`${plural(passed.length, 'check')} passed`}>
          {() => <List checks={passed} />}
        </Folded>
      )}
      {others.length > 0 && (
        <Folded summary={`${others.length} not applicable`}>
          {() => <List checks={others} />}
        </Folded>
      )}
    </Card>
  )
}
