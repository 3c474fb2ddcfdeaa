// Derives the dashboard's headline from a cluster snapshot. A layer is a redundant tier (balancers,
// API servers or etcd members). Its `survives` is the number of further failures that it tolerates,
// and is negative if the layer is down.

import { joinNames } from '../../base/join-names.js'
import { plural } from '../../drill/report/format.js'
import type { Mark } from '../../drill/report/html/marks.js'
import type { Role } from '../../model/cluster.js'
import type { LayerName, Snapshot, WatchedCheck, WatchedLayer } from '../../model/snapshot.js'
import { formatClusterCommand } from './hint.js'
import { type Clock, formatTimeOfDay, isStale } from './time.js'

export const layerLabels: Record<LayerName, { title: string; singular: string; role: Role }> = {
  balancer: { title: 'Load balancers', singular: 'load balancer', role: 'balancer' },
  'api-server': { title: 'API servers', singular: 'API server', role: 'control-plane' },
  etcd: { title: 'etcd members', singular: 'etcd member', role: 'etcd' },
}

/** Whether the cluster is redundant, and what to do if it is not. */
export interface HealthSummary {
  /** Selects icon and colour. `open` means unknown or stale. */
  mark: Mark
  /** The short status for the badge and the tab title: "Redundant", "Failing". */
  word: string
  headline: string
  reason: string
  hint?: string
}

const getSortRank = ({ verdict, severity }: WatchedCheck): number => {
  if (verdict === 'Unknown') return 2
  return severity === 'warning' ? 1 : 0
}

/** The checks that did not pass, the worst first. */
export const listUnpassedChecks = ({ checks }: Snapshot): WatchedCheck[] =>
  (checks?.items ?? [])
    .filter(({ verdict }) => verdict === 'False' || verdict === 'Unknown')
    .sort((a, b) => getSortRank(a) - getSortRank(b))

const describeLayers = (layers: readonly WatchedLayer[]): string =>
  joinNames(
    layers.map(
      ({ layer, serving, total }) => `${serving} of ${plural(total, layerLabels[layer].singular)}`,
    ),
  )

const describeChecks = (snapshot: Snapshot, clock: Clock): string => {
  const { checks } = snapshot
  if (checks === undefined || isStale(checks, clock)) return 'The checks have no current result.'

  const unpassedCount = listUnpassedChecks(snapshot).length
  if (unpassedCount > 0) return `${plural(unpassedCount, 'check')} could not be evaluated.`

  const passedCount = checks.items.filter((check) => check.verdict === 'True').length
  return `All ${plural(passedCount, 'check')} passed.`
}

const hasUnobservedLayer = ({ machines, layers }: Snapshot): boolean =>
  Object.entries(layerLabels).some(([name, { role }]) => {
    const isExpected = machines.some((machine) => machine.roles.includes(role))
    return isExpected && !layers.some(({ layer }) => layer === name)
  })

/** Finds a failure that affects clients right now. Stale data is ignored. */
const findFailure = (
  { cluster, layers, endpoint, virtualIp }: Snapshot,
  clock: Clock,
): Pick<HealthSummary, 'headline' | 'reason'> | undefined => {
  const lostLayers = layers.filter((layer) => !isStale(layer, clock) && layer.survives < 0)
  const isApiDown = endpoint?.ready === false && !isStale(endpoint, clock)
  if (isApiDown || lostLayers.length > 0) {
    const headline = isApiDown
      ? `The API of ${cluster.name} does not respond`
      : `${cluster.name} has lost a layer`
    const reason =
      lostLayers.length > 0
        ? `Serving, as seen from this computer: ${describeLayers(lostLayers)}.`
        : `${cluster.endpoint}: ${endpoint?.reason ?? 'not ready'}.`

    return { headline, reason }
  }

  if (virtualIp && virtualIp.holders.length > 1 && !isStale(virtualIp, clock)) {
    return {
      headline: 'Several machines have the virtual IP',
      reason: `${joinNames(virtualIp.holders)} have ${virtualIp.address}, so connections can be reset.`,
    }
  }

  return undefined
}

/** Finds a reason to warn about a cluster that still serves. */
const findWarning = (
  { cluster, layers }: Snapshot,
  failedChecks: readonly WatchedCheck[],
  hint: string,
): HealthSummary | undefined => {
  const degradedLayers = layers.filter((layer) => layer.serving < layer.total)
  const needsRepair = degradedLayers.length > 0 || failedChecks.length > 0

  const layersWithoutSpare = layers.filter((layer) => layer.survives === 0)
  if (layersWithoutSpare.length > 0) {
    return {
      mark: 'warn',
      word: 'Not redundant',
      headline: `${cluster.name} serves, but one more failure can stop it`,
      reason: `Serving now, with none to spare: ${describeLayers(layersWithoutSpare)}.`,
      hint: needsRepair ? hint : 'Add machines to the cluster file.',
    }
  }
  if (!needsRepair) return undefined

  const failedCount = failedChecks.length
  const failures = `${plural(failedCount, 'check')} ${failedCount === 1 ? 'fails' : 'fail'}`
  return {
    mark: 'warn',
    word: 'Needs attention',
    headline: `${cluster.name} is redundant, but ${failedCount === 0 ? 'not complete' : failures}`,
    reason: failedChecks[0]?.evidence ?? `Serving: ${describeLayers(degradedLayers)}.`,
    hint,
  }
}

/**
 * Summarizes the cluster's health for the top of the page. The cluster is only reported as
 * redundant if every layer was observed recently.
 */
export const summarizeHealth = (snapshot: Snapshot, clock: Clock): HealthSummary => {
  const { cluster, layers, checks } = snapshot
  const { name } = cluster
  const staleSummary = {
    mark: 'open',
    word: 'Stale',
    headline: `The state of ${name} is not known`,
  } as const

  if (clock.lost) {
    return {
      ...staleSummary,
      reason: `quorate dashboard has not responded since ${formatTimeOfDay(clock.nowMs)}. This page shows what was known then.`,
      hint: `If it has stopped, start it again: ${formatClusterCommand('dashboard', cluster)}`,
    }
  }

  const unpassedChecks = isStale(checks, clock) ? [] : listUnpassedChecks(snapshot)
  const failedChecks = unpassedChecks.filter((check) => check.verdict === 'False')
  const hint = failedChecks[0]?.remedy ?? formatClusterCommand('check', cluster)

  const failure = findFailure(snapshot, clock)
  if (failure) return { mark: 'bad', word: 'Failing', ...failure, hint }

  if (layers.some((layer) => isStale(layer, clock))) {
    return {
      ...staleSummary,
      reason: 'quorate has no current data from the cluster.',
      hint,
    }
  }
  if (hasUnobservedLayer(snapshot) || layers.length === 0) {
    return {
      mark: 'open',
      word: 'Unknown',
      headline: `${name} is not fully known yet`,
      reason: 'quorate has not seen every layer.',
    }
  }

  const warning = findWarning(snapshot, failedChecks, hint)
  if (warning) return warning

  const tolerance = plural(Math.min(...layers.map((layer) => layer.survives)), 'failure')
  return {
    mark: 'good',
    word: 'Redundant',
    headline: `${name} is redundant`,
    reason: `Each layer survives at least ${tolerance}. ${describeChecks(snapshot, clock)}`,
  }
}
