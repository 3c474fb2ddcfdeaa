import type { VNode } from 'preact'
import { plural } from '../../drill/report/format.js'
import type { Snapshot, WatchedCheck } from '../../model/snapshot.js'
import { Age, Badge, Card, Collapsible, HintText, StatusIcon } from './components.js'
import { listUnpassedChecks } from './health.js'
import { type Clock, isStale } from './time.js'

const verdictStyles = {
  True: { mark: 'good', word: 'passed' },
  False: { mark: 'bad', word: 'failed' },
  Unknown: { mark: 'open', word: 'unknown' },
  NotApplicable: { mark: 'plain', word: 'does not apply' },
} as const

const Check = ({ check }: { check: WatchedCheck }): VNode => {
  const { mark, word } = verdictStyles[check.verdict]
  return (
    <li class={mark}>
      <StatusIcon mark={mark} label={word} />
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
        {check.remedy && <HintText text={check.remedy} />}
      </div>
    </li>
  )
}

const CheckList = ({ checks }: { checks: readonly WatchedCheck[] }): VNode => (
  <ul class="rows">
    {checks.map((check) => (
      <Check key={check.id} check={check} />
    ))}
  </ul>
)

/** One badge per area (the check id up to its first slash), showing the worst verdict. */
const Areas = ({ checks, stale }: { checks: readonly WatchedCheck[]; stale: boolean }): VNode => {
  const getArea = ({ id }: WatchedCheck): string => id.replace(/\/.*/, '')
  return (
    <p class="areas">
      {[...new Set(checks.map(getArea))].map((area) => {
        const verdicts = checks
          .filter((check) => getArea(check) === area)
          .map((check) => check.verdict)
        const worst =
          (['False', 'Unknown'] as const).find((verdict) => verdicts.includes(verdict)) ?? 'True'

        return (
          <Badge key={area} mark={stale ? 'plain' : verdictStyles[worst].mark}>
            {area} {verdicts.filter((verdict) => verdict === 'True').length}/{verdicts.length}
          </Badge>
        )
      })}
    </p>
  )
}

/** Lists the failed checks, and collapses the rest. */
export const Checks = ({ snapshot, clock }: { snapshot: Snapshot; clock: Clock }): VNode => {
  const { checks } = snapshot
  const unpassedChecks = listUnpassedChecks(snapshot)

  // One failure makes many other checks unknown, so show only the failed ones, which sort first. If
  // none has failed, show up to three unknown ones.
  const visibleCount = unpassedChecks.filter((check) => check.verdict === 'False').length || 3
  const passedChecks = checks?.items.filter((item) => item.verdict === 'True') ?? []
  const inapplicableChecks = checks?.items.filter((item) => item.verdict === 'NotApplicable') ?? []

  return (
    <Card title="Checks" aside={<Age part={checks} clock={clock} />}>
      {checks === undefined && <p class="small">The checks have no result yet.</p>}
      <Areas
        checks={checks?.items.filter((item) => item.verdict !== 'NotApplicable') ?? []}
        stale={isStale(checks, clock)}
      />
      <CheckList checks={unpassedChecks.slice(0, visibleCount)} />
      {unpassedChecks.length > visibleCount && (
        <Collapsible
          summary={`${plural(unpassedChecks.length - visibleCount, 'check')} without a result`}
        >
          {() => <CheckList checks={unpassedChecks.slice(visibleCount)} />}
        </Collapsible>
      )}
      {passedChecks.length > 0 && (
        <Collapsible summary={`${plural(passedChecks.length, 'check')} passed`}>
          {() => <CheckList checks={passedChecks} />}
        </Collapsible>
      )}
      {inapplicableChecks.length > 0 && (
        <Collapsible summary={`${inapplicableChecks.length} not applicable`}>
          {() => <CheckList checks={inapplicableChecks} />}
        </Collapsible>
      )}
    </Card>
  )
}
