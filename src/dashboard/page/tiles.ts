// Builds the content of the dashboard's topology map. A tile is a machine's box, and a chip is a
// status label in it, such as "etcd leader". A chip's tone selects its colour: `lead` marks a
// leader or the virtual IP holder, `plain` a stale value, and `open` an unknown state.

import { joinNames } from '../../base/join-names.js'
import type { Drawing } from '../../drill/report/html/map.js'
import type { Chip, Tile } from '../../drill/report/html/map-tile.js'
import type { Freshness, Snapshot, WatchedMachine } from '../../model/snapshot.js'
import { type Clock, formatTimeOfDay, isStale } from './time.js'

const buildStatusChip = (isGood: boolean, goodText: string, badText: string): Chip =>
  isGood ? { text: goodText, tone: 'good' } : { text: badText, tone: 'bad' }

const memberChips = {
  leader: { text: 'etcd leader', tone: 'lead' },
  follower: { text: 'etcd follower', tone: 'good' },
  learner: { text: 'etcd learner', tone: 'warn' },
  'no-leader': { text: 'etcd has no leader', tone: 'bad' },
  down: { text: 'etcd down', tone: 'bad' },
} as const

interface MachineChip extends Chip {
  /** Counts against other machines: a backend that is down is not the fault of its balancer. */
  isAboutOthers?: boolean
}

const dayMs = 86_400_000

const getBackendsTone = (upCount: number, total: number): Chip['tone'] => {
  if (upCount === total) return 'good'
  return upCount === 0 ? 'bad' : 'warn'
}

const buildProxyChips = (
  { running, backends, standby }: NonNullable<WatchedMachine['proxy']>,
  holdsVirtualIp: boolean,
): MachineChip[] => {
  if (!running) return [{ text: 'proxy down', tone: 'bad' }]

  const upCount = backends.filter((backend) => backend.up).length
  const text = backends.length === 0 ? 'proxy runs' : `${upCount}/${backends.length} backends`
  const tone = getBackendsTone(upCount, backends.length)
  const backendsChip: MachineChip = { text, tone, isAboutOthers: tone === 'warn' }
  if (standby === undefined || holdsVirtualIp) return [backendsChip]

  return [buildStatusChip(standby === 'ready', 'standby', 'cannot take over'), backendsChip]
}

/** Builds a chip for each observed fact. Stale facts keep their text, but get a neutral tone. */
const buildObservedChips = (
  { name, ssh, apiServer, etcd, proxy, node }: WatchedMachine,
  { virtualIp, leases }: Snapshot,
  clock: Clock,
): MachineChip[] => {
  const chips: MachineChip[] = []
  const add = (source: Freshness | undefined, ...newChips: MachineChip[]): void => {
    for (const chip of newChips) {
      chips.push(isStale(source, clock) ? { text: chip.text, tone: 'plain' } : chip)
    }
  }

  // A balancer's missing heartbeat shows long before the next SSH attempt fails, so it also counts
  // as unreachable.
  const missedHeartbeat = virtualIp?.silent.includes(name) === true && !isStale(virtualIp, clock)
  const isSshDown = ssh?.reachable === false
  if (missedHeartbeat || isSshDown) {
    add(missedHeartbeat ? virtualIp : ssh, { text: 'unreachable', tone: 'bad' })
  }

  const holdsVirtualIp = virtualIp?.holders.includes(name) === true
  if (holdsVirtualIp) add(virtualIp, { text: 'virtual IP', tone: 'lead' })
  if (proxy) add(proxy, ...buildProxyChips(proxy, holdsVirtualIp))
  if (apiServer) add(apiServer, buildStatusChip(apiServer.ready, 'API ready', 'API not ready'))
  if (etcd) add(etcd, memberChips[etcd.state])

  if (node) {
    const omitReadiness = node.ready && (apiServer || isSshDown)
    if (!omitReadiness) add(node, buildStatusChip(node.ready, 'node ready', 'node not ready'))
    if (node.cordoned) add(node, { text: 'cordoned', tone: 'warn' })
  }

  for (const lease of leases?.items ?? []) {
    if (lease.holder === name) add(leases, { text: lease.name.replace(/^kube-/, ''), tone: 'lead' })
  }

  return chips
}

/** Builds all chips of a machine, including those that point out stale or missing data. */
const buildChips = (machine: WatchedMachine, snapshot: Snapshot, clock: Clock): MachineChip[] => {
  const chips = buildObservedChips(machine, snapshot, clock)
  if (chips.some((chip) => chip.tone === 'plain')) {
    return [{ text: 'stale', tone: 'open' }, ...chips]
  }
  if (chips.some((chip) => chip.tone === 'bad')) return chips

  const { ssh, apiServer, etcd, proxy, node } = machine
  const componentByRole = { balancer: proxy, 'control-plane': apiServer, etcd, worker: node }
  for (const role of machine.roles) {
    if (componentByRole[role] === undefined) chips.push({ text: `${role} not seen`, tone: 'open' })
  }
  if (chips.length > 0) return chips

  if (ssh && !isStale(ssh, clock)) return [{ text: 'responds', tone: 'good' }]
  return [{ text: 'not seen', tone: 'open' }]
}

export const getMachineVersion = ({ apiServer, node }: WatchedMachine): string | undefined =>
  apiServer?.version ?? node?.version

/** The reasons that a machine's components give for being unhealthy. */
export const listUnhealthyReasons = ({ ssh, apiServer, etcd, proxy }: WatchedMachine): string[] =>
  [
    ssh?.reason,
    apiServer?.reason,
    etcd?.reason,
    proxy?.standby === 'ready' ? undefined : proxy?.standby,
    ...(proxy?.backends ?? []).map((backend) =>
      backend.up ? undefined : `backend ${backend.machine} is down`,
    ),
  ].filter((reason) => reason !== undefined)

export const buildMachineTile = (
  machine: WatchedMachine,
  snapshot: Snapshot,
  clock: Clock,
): Tile & { chips: Chip[] } => {
  const { name, address, roles, zone = '' } = machine
  const chips = buildChips(machine, snapshot, clock)
  const detail = [address, getMachineVersion(machine)].filter(Boolean).join(' · ')

  const localChips = chips.filter(({ isAboutOthers }) => !isAboutOthers)
  const tones = localChips.map((chip) => chip.tone)
  const mark = (['bad', 'open', 'warn'] as const).find((tone) => tones.includes(tone)) ?? 'good'

  const tooltip = [
    `${name} · ${detail}`,
    chips.map((chip) => chip.text).join(', '),
    ...listUnhealthyReasons(machine),
  ].join('\n')

  const holdsVirtualIp =
    snapshot.virtualIp?.holders.includes(name) === true && !isStale(snapshot.virtualIp, clock)
  return { name, zone, roles, chips, detail, mark, hint: tooltip, holds: holdsVirtualIp }
}

const isWorker = ({ roles }: Tile): boolean => roles.length === 1 && roles[0] === 'worker'

/**
 * Uses small tiles when there are many workers. Unhealthy workers keep a full tile, unless their
 * zone has more than three of them.
 */
const shrinkWorkerTiles = (tiles: readonly Tile[]): readonly Tile[] => {
  const workers = tiles.filter(isWorker)
  if (workers.length <= 9) return tiles

  const unhealthyWorkers = workers.filter((worker) => worker.mark !== 'good')
  const keepsFullTile = (tile: Tile): boolean =>
    unhealthyWorkers.includes(tile) &&
    unhealthyWorkers.filter((other) => other.zone === tile.zone).length <= 3

  return tiles.map((tile) =>
    isWorker(tile) && !keepsFullTile(tile) ? { ...tile, small: true } : tile,
  )
}

const buildEndpointBox = (
  { cluster, virtualIp, endpoint }: Snapshot,
  clock: Clock,
): Drawing['endpoint'] => {
  const text = cluster.endpoint
  const isDown = endpoint?.ready === false && !isStale(endpoint, clock)
  if (virtualIp === undefined) {
    return {
      text,
      caption: isDown ? 'does not respond' : `API endpoint: ${cluster.balancer}`,
      mark: isDown ? 'bad' : 'good',
    }
  }

  const { holders, silent: unreachableBalancers, movedAtMs } = virtualIp
  const noHolder = unreachableBalancers.length > 0 ? 'no responding machine' : 'no machine'
  const location = `virtual IP on ${joinNames(holders) || noHolder}`
  if (isStale(virtualIp, clock)) return { text, caption: `stale: ${location}`, mark: 'open' }
  if (isDown) return { text, caption: `not ready; ${location}`, mark: 'bad' }
  if (holders.length !== 1) return { text, caption: location, mark: 'bad' }

  const movedRecently = movedAtMs !== undefined && clock.nowMs - movedAtMs < dayMs
  const caption = movedRecently ? `${location} since ${formatTimeOfDay(movedAtMs)}` : location
  return { text, caption, mark: 'good' }
}

/** Converts a snapshot to the input of the topology map: the endpoint and a tile per machine. */
export const buildClusterDrawing = (snapshot: Snapshot, clock: Clock): Drawing => {
  const tiles = shrinkWorkerTiles(
    snapshot.machines.map((machine) => buildMachineTile(machine, snapshot, clock)),
  )
  const endpoint = buildEndpointBox(snapshot, clock)
  return {
    label: `Topology of ${snapshot.cluster.name}: ${endpoint.caption}. The table below has the same facts.`,
    endpoint,
    tiles,
    getZoneStatus: (zone) => {
      const failing = tiles.filter((tile) => tile.zone === zone && tile.mark === 'bad').length
      return failing === 0 ? undefined : { mark: 'bad', text: `${failing} failing` }
    },
  }
}
