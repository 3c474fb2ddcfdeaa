import { listed } from '../../drill/report/format.js'
import type { Drawing } from '../../drill/report/html/map.js'
import type { Chip, Tile } from '../../drill/report/html/map-tile.js'
import type { Seen, Snapshot, WatchedMachine } from '../../model/snapshot.js'
import { type Clock, isStale, timeOfDay } from './time.js'

const either = (good: boolean, yes: string, no: string): Chip =>
  good ? { text: yes, tone: 'good' } : { text: no, tone: 'bad' }

const memberChips = {
  leader: { text: 'etcd leader', tone: 'lead' },
  follower: { text: 'etcd follower', tone: 'good' },
  learner: { text: 'etcd learner', tone: 'warn' },
  'no-leader': { text: 'etcd has no leader', tone: 'bad' },
  down: { text: 'etcd down', tone: 'bad' },
} as const

const proxyChips = (
  { running, backends, standby }: NonNullable<WatchedMachine['proxy']>,
  holds: boolean,
): Chip[] => {
  if (!running) return [{ text: 'proxy down', tone: 'bad' }]

  const up = backends.filter((backend) => backend.up).length
  const text = backends.length === 0 ? 'proxy runs' : `${up}/${backends.length} backends`
  const tone = up === backends.length ? 'good' : up === 0 ? 'bad' : 'warn'

  return [
    ...(standby === undefined || holds
      ? []
      : [either(standby === 'ready', 'standby', 'cannot take over')]),
    { text, tone },
  ]
}

/**
 * What is known about a machine. Stale facts keep their words, but no longer count as good or bad.
 */
const chipsOf = (
  machine: WatchedMachine,
  { virtualIp, leases }: Snapshot,
  clock: Clock,
): Chip[] => {
  const { name, ssh, apiServer, etcd, proxy, node } = machine
  const holds = virtualIp?.holders.includes(name) === true

  // quorate misses the heartbeat of a balancer long before it tries SSH again.
  const silent = virtualIp?.silent.includes(name) === true && !isStale(virtualIp, clock)
  const led = leases?.items.filter((item) => item.holder === name) ?? []
  const parts: [Seen | undefined, Chip[] | undefined][] = [
    [
      silent ? virtualIp : ssh,
      silent || ssh?.reachable === false ? [{ text: 'unreachable', tone: 'bad' }] : [],
    ],
    [holds ? virtualIp : undefined, [{ text: 'virtual IP', tone: 'lead' }]],
    [proxy, proxy && proxyChips(proxy, holds)],
    [apiServer, apiServer && [either(apiServer.ready, 'API ready', 'API not ready')]],
    [etcd, etcd && [memberChips[etcd.state]]],
    [
      node,
      node &&
        (node.ready && (apiServer || ssh?.reachable === false)
          ? []
          : [either(node.ready, 'node ready', 'node not ready')]),
    ],
    [node, node?.cordoned ? [{ text: 'cordoned', tone: 'warn' }] : []],
    [
      led.length > 0 ? leases : undefined,
      led.map((one) => ({ text: one.name.replace(/^kube-/, ''), tone: 'lead' })),
    ],
  ]

  const chips = parts.flatMap(([part, some = []]): Chip[] =>
    part === undefined
      ? []
      : isStale(part, clock)
        ? some.map(({ text }) => ({ text, tone: 'plain' }))
        : some,
  )

  if (chips.some((chip) => chip.tone === 'plain')) {
    return [{ text: 'stale', tone: 'open' }, ...chips]
  }
  if (chips.some((chip) => chip.tone === 'bad')) return chips

  const ofRole = { balancer: proxy, 'control-plane': apiServer, etcd, worker: node }
  const unseen = machine.roles.filter((role) => ofRole[role] === undefined)
  const all = [
    ...chips,
    ...unseen.map((role): Chip => ({ text: `${role} not seen`, tone: 'open' })),
  ]
  if (all.length > 0) return all

  return [
    ssh && !isStale(ssh, clock)
      ? { text: 'responds', tone: 'good' }
      : { text: 'not seen', tone: 'open' },
  ]
}

export const versionOf = ({ apiServer, node }: WatchedMachine): string | undefined =>
  apiServer?.version ?? node?.version

/** Why a machine is not well, in the words of its components. */
export const reasonsOf = ({ ssh, apiServer, etcd, proxy }: WatchedMachine): string[] =>
  [
    ssh?.reason,
    apiServer?.reason,
    etcd?.reason,
    proxy?.standby === 'ready' ? undefined : proxy?.standby,
    ...(proxy?.backends ?? []).map((backend) =>
      backend.up ? undefined : `backend ${backend.machine} is down`,
    ),
  ].filter((one) => one !== undefined)

export const tileOf = (
  machine: WatchedMachine,
  snapshot: Snapshot,
  clock: Clock,
): Tile & { chips: Chip[] } => {
  const { name, address, roles, zone = '' } = machine
  const chips = chipsOf(machine, snapshot, clock)
  const detail = [address, versionOf(machine)].filter(Boolean).join(' · ')

  // A backend that is down is the trouble of another machine.
  const own = chips.filter(({ text, tone }) => tone !== 'warn' || !text.endsWith('backends'))
  const mark =
    (['bad', 'open', 'warn'] as const).find((tone) => own.some((one) => one.tone === tone)) ??
    'good'

  const hint = [
    `${name} · ${detail}`,
    chips.map((chip) => chip.text).join(', '),
    ...reasonsOf(machine),
  ].join('\n')

  const holds =
    snapshot.virtualIp?.holders.includes(name) === true && !isStale(snapshot.virtualIp, clock)
  return { name, zone, roles, chips, detail, mark, hint, holds }
}

const isWorker = ({ roles }: Tile): boolean => roles.length === 1 && roles[0] === 'worker'

/**
 * Many workers get small tiles. Those in trouble keep their size, unless their zone has many of
 * them.
 */
const compact = (tiles: readonly Tile[]): readonly Tile[] => {
  const workers = tiles.filter(isWorker)
  if (workers.length <= 9) return tiles

  const troubled = workers.filter((worker) => worker.mark !== 'good')
  const isRare = (tile: Tile): boolean =>
    troubled.includes(tile) && troubled.filter((one) => one.zone === tile.zone).length <= 3

  return tiles.map((tile) => (isWorker(tile) && !isRare(tile) ? { ...tile, small: true } : tile))
}

const endpointOf = (
  { cluster, virtualIp, endpoint }: Snapshot,
  clock: Clock,
): Drawing['endpoint'] => {
  const text = cluster.endpoint
  const down = endpoint?.ready === false && !isStale(endpoint, clock)
  if (virtualIp === undefined) {
    return {
      text,
      caption: down ? 'does not respond' : `API endpoint: ${cluster.balancer}`,
      mark: down ? 'bad' : 'good',
    }
  }

  const { holders, silent, movedAtMs } = virtualIp
  const where = `virtual IP on ${listed(holders) || (silent.length > 0 ? 'no responding machine' : 'no machine')}`
  if (isStale(virtualIp, clock)) return { text, caption: `stale: ${where}`, mark: 'open' }
  if (down) return { text, caption: `not ready; ${where}`, mark: 'bad' }

  const since =
    movedAtMs !== undefined && holders.length === 1 && clock.nowMs - movedAtMs < 86_400_000
      ? ` since ${timeOfDay(movedAtMs)}`
      : ''

  return { text, caption: `${where}${since}`, mark: holders.length === 1 ? 'good' : 'bad' }
}

export const drawingOf = (snapshot: Snapshot, clock: Clock): Drawing => {
  const tiles = compact(snapshot.machines.map((machine) => tileOf(machine, snapshot, clock)))
  const endpoint = endpointOf(snapshot, clock)
  return {
    label: `Topology of ${snapshot.cluster.name}: ${endpoint.caption}. The table below has the same facts.`,
    endpoint,
    tiles,
    noteOn: (zone) => {
      const failing = tiles.filter((tile) => tile.zone === zone && tile.mark === 'bad').length
      return failing === 0 ? undefined : { mark: 'bad', text: `${failing} failing` }
    },
  }
}
