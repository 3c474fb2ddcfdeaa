// Doctor rules for slow keepalived failover, caused by the health check or VRRP advert intervals.

import { combineSequential, type OutageSpan } from '../../model/outage-span.js'
import { failedChecksMs, missedAdvertsMs, releasedMs } from '../../virtual-ip/keepalived/outages.js'
import type { Rule } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { formatOutageSpan, seriousOutageMs } from '../finding.js'
import {
  type Balancer,
  describeDowntime,
  getTakeoverTimes,
  listApiBalancers,
  locateBlock,
  locateKeyword,
} from './balancers.js'
import { findLastBlock } from './blocks.js'
import { confirmCheckWorks, speedUpScript, suggestZeroWeights } from './check-corrections.js'
import type { CheckDefinition } from './checks.js'
import { createBlockEdits } from './edits.js'
import { listInstanceChecks } from './tracking-rules.js'

/**
 * Estimates the time to detect a failed proxy and move the virtual IP. A stopped proxy fails each
 * check immediately; a hanging one fails it at the timeout.
 */
export const estimateProxyOutage = (
  balancer: Balancer,
  check: CheckDefinition,
  proxy: 'stopped' | 'hanging',
  advertMs?: number,
): OutageSpan => {
  const times = getTakeoverTimes(balancer, advertMs)
  const fall = check.stopsKeepalived ? 1 : check.fall
  const because = `${fall} failed checks ${check.intervalMs} ms apart`

  const detection = failedChecksMs(
    { ...check, fall },
    proxy === 'hanging' ? check.timeoutMs : 0,
    because,
  )

  return combineSequential(
    detection,
    check.weight === 0 || check.stopsKeepalived ? releasedMs(times) : missedAdvertsMs(times),
  )
}

const findShortest = (spans: readonly OutageSpan[]): OutageSpan | undefined =>
  spans.toSorted((a, b) => a.highMs - b.highMs)[0]

const slowDetection: Rule = {
  id: 'keepalived/slow-detection',
  title: 'keepalived notices a failed proxy late',
  explanation:
    'The address moves after fall failed checks, which are interval seconds apart. If the check has a weight, the standby then waits ' +
    'for three more adverts. A check that waits for a hanging proxy longer than its interval can make keepalived skip the next run.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      const checks = listInstanceChecks(balancer)
      const [check] = checks.toSorted((a, b) => a.intervalMs * a.fall - b.intervalMs * b.fall)
      if (!check || checks.some(({ exact }) => !exact)) continue

      const estimateOutages = (advertMs?: number) => ({
        stopped: estimateProxyOutage(balancer, check, 'stopped', advertMs),
        hanging: findShortest(
          checks
            .filter(({ kind }) => kind === 'request')
            .map((requestCheck) =>
              estimateProxyOutage(balancer, requestCheck, 'hanging', advertMs),
            ),
        ),
      })

      // Slow adverts have their own finding, so assume the default of 1 s to rate the check alone.
      const checkOutages = estimateOutages(
        missedAdvertsMs(getTakeoverTimes(balancer)).highMs >= seriousOutageMs ? 1000 : undefined,
      )

      // Only some keepalived versions skip runs, so use the lower bound for a hanging proxy.
      const hangingMs = (checkOutages.hanging?.lowMs ?? 0) + check.intervalMs
      if (Math.max(checkOutages.stopped.highMs, hangingMs) < seriousOutageMs) continue

      const { stopped, hanging } = estimateOutages()
      const opening =
        balancer.instance.checks.length === 0 ? 'Once keepalived uses the check: if' : 'If'
      const { children } = check.block

      const dominantSetting = check.fall * 1000 > check.intervalMs ? 'fall' : 'interval'
      const findingLine = locateBlock(findLastBlock(children, dominantSetting) ?? check.block)

      yield {
        ...findingLine,
        message: `The check ${check.name} runs every ${check.intervalMs / 1000} s and must fail ${check.fall === 1 ? 'once' : `${check.fall} times`}.`,
        consequence: `${opening} the proxy on ${balancer.name} stops while it holds the virtual IP, ${describeDowntime(balancer)} for ${formatOutageSpan(stopped)}${hanging ? `; if it hangs, for ${formatOutageSpan(hanging)}` : ''}.`,
        outages: [
          { fault: 'proxy-stop', span: stopped },
          ...(hanging ? [{ fault: 'proxy-freeze', span: hanging }] : []),
        ],
        correction: [
          ...confirmCheckWorks(site, balancer, findingLine, check),
          ...speedUpScript(findingLine, check, { timeout: 1 }),
          ...suggestZeroWeights(balancer, findingLine, check),
        ],
      }
    }
  },
}

const slowAdvert: Rule = {
  id: 'keepalived/slow-advert',
  title: 'VRRP adverts are far apart',
  explanation:
    'A standby takes over when it has missed three adverts. The default is one advert a second; VRRP version 3 allows less.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      if (balancer.instance.advertMs <= 1000) continue

      const span = missedAdvertsMs(getTakeoverTimes(balancer))
      const findingLine = locateKeyword(balancer, 'advert_int')
      yield {
        ...findingLine,
        message: `Adverts are ${balancer.instance.advertMs / 1000} s apart, and a standby waits for three of them.`,
        consequence: `If ${balancer.name} fails while it holds the virtual IP, ${describeDowntime(balancer)} for ${formatOutageSpan(span)}.`,
        outages: ['holder-power', 'holder-freeze', 'holder-isolated'].map((fault) => ({
          fault,
          span,
        })),
        correction: [
          confirmFirst(
            'grep -r advert_int /etc/keepalived',
            'shows the new value on all balancers, and only then reload them together',
            'they reject the adverts of each other, and both hold the virtual IP',
          ),
          ...createBlockEdits(findingLine).set(balancer.instance.block, { advert_int: 1 }),
        ],
      }
    }
  },
}

export const timingRules: readonly Rule[] = [slowDetection, slowAdvert]
