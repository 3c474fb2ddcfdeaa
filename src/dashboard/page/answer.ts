import { listed, plural } from '../../drill/report/format.js'
import type { Mark } from '../../drill/report/html/marks.js'
import type { Role } from '../../model/cluster.js'
import type { LayerName, Snapshot, WatchedCheck } from '../../model/snapshot.js'
import { commandFor } from './remedy.js'
import { type Clock, isStale, timeOfDay } from './time.js'

export const layerWords: Record<LayerName, { title: string; one: string; role: Role }> = {
  balancer: { title: 'Load balancers', one: 'load balancer', role: 'balancer' },
  'api-server': { title: 'API servers', one: 'API server', role: 'control-plane' },
  etcd: { title: 'etcd members', one: 'etcd member', role: 'etcd' },
}

/** Whether the cluster is redundant, and what to type if it is not. */
export interface Response {
  mark: Mark
  word: string
  headline: string
  reason: string
  remedy?: string
}

const weight = ({ verdict, severity }: WatchedCheck): number =>
  verdict === 'Unknown' ? 2 : severity === 'warning' ? 1 : 0

/** The checks that did not pass, the worst first. */
export const openChecks = ({ checks }: Snapshot): WatchedCheck[] =>
  (checks?.items ?? [])
    .filter(({ verdict }) => verdict === 'False' || verdict === 'Unknown')
    .sort((a, b) => weight(a) - weight(b))

/** A cluster is called redundant only if each of its layers was seen lately. */
export const answerOf = (snapshot: Snapshot, clock: Clock): Response => {
  const { cluster, layers, endpoint, virtualIp, checks, machines } = snapshot
  const { name } = cluster
  const unknown = {
    mark: 'open',
    word: 'Unknown',
    headline: `The state of ${name} is not known`,
  } as const

  if (clock.lost) {
    const reason = `quorate dashboard has not responded since ${timeOfDay(clock.nowMs)}. This page shows what was known then.`
    return {
      ...unknown,
      word: 'Stale',
      reason,
      remedy: `If it has ended, start it again: ${commandFor('dashboard', cluster)}`,
    }
  }

  const open = isStale(checks, clock) ? [] : openChecks(snapshot)
  const failed = open.filter((one) => one.verdict === 'False')
  const remedy = failed[0]?.remedy ?? commandFor('check', cluster)
  const current = layers.filter((layer) => !isStale(layer, clock))
  const named = (some: typeof layers): string =>
    listed(some.map((one) => `${one.serving} of ${plural(one.total, layerWords[one.layer].one)}`))

  const lost = current.filter((one) => one.survives < 0)
  const silent = endpoint?.ready === false && !isStale(endpoint, clock)
  if (silent || lost.length > 0) {
    const reason =
      lost.length > 0
        ? `Serving, as seen from this computer: ${named(lost)}.`
        : `${cluster.endpoint}: ${endpoint?.reason ?? 'not ready'}.`

    return {
      mark: 'bad',
      word: 'Failing',
      headline: silent ? `The API of ${name} does not respond` : `${name} has lost a layer`,
      reason,
      remedy,
    }
  }

  if (virtualIp && virtualIp.holders.length > 1 && !isStale(virtualIp, clock)) {
    const reason = `${listed(virtualIp.holders)} have ${virtualIp.address}, so connections can be reset.`
    return {
      mark: 'bad',
      word: 'Failing',
      headline: 'Several machines have the virtual IP',
      reason,
      remedy,
    }
  }

  if (current.length < layers.length) {
    return {
      ...unknown,
      word: 'Stale',
      reason: 'quorate has no current data from the cluster.',
      remedy,
    }
  }

  const unseen = Object.entries(layerWords).some(
    ([layer, { role }]) =>
      machines.some((machine) => machine.roles.includes(role)) &&
      !layers.some((candidate) => candidate.layer === layer),
  )
  if (unseen || layers.length === 0) {
    return {
      ...unknown,
      headline: `${name} is not fully known yet`,
      reason: 'quorate has not seen every layer.',
    }
  }

  const last = layers.filter((layer) => layer.survives === 0)
  if (last.length > 0) {
    const reason = `Serving now, with none to spare: ${named(last)}.`
    const broken = layers.some((layer) => layer.serving < layer.total) || failed.length > 0
    const headline = `${name} serves, but one more failure can stop it`

    return {
      mark: 'warn',
      word: 'Not redundant',
      headline,
      reason,
      remedy: broken ? remedy : 'Add machines to the cluster file.',
    }
  }

  const short = layers.filter((layer) => layer.serving < layer.total)
  if (short.length > 0 || failed.length > 0) {
    const reason = failed[0]?.evidence ?? `Serving: ${named(short)}.`
    const but =
      failed.length === 0
        ? 'not complete'
        : `${plural(failed.length, 'check')} ${failed.length === 1 ? 'fails' : 'fail'}`

    return {
      mark: 'warn',
      word: 'Needs attention',
      headline: `${name} is redundant, but ${but}`,
      reason,
      remedy,
    }
  }

  const survives = `Each layer survives at least ${plural(Math.min(...layers.map((layer) => layer.survives)), 'failure')}.`
  const passed = checks?.items.filter((item) => item.verdict === 'True').length ?? 0
  const checked =
    checks === undefined || isStale(checks, clock)
      ? 'The checks have no current result.'
      : open.length > 0
        ? `${plural(open.length, 'check')} could not be evaluated.`
        : `All ${plural(passed, 'check')} passed.`

  return {
    mark: 'good',
    word: 'Redundant',
    headline: `${name} is redundant`,
    reason: `${survives} ${checked}`,
  }
}
