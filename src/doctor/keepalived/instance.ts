import { parseAddress } from '../../base/ipv4.js'
import { type Block, entriesOf, lastOf, numberOf } from './blocks.js'
import type { Tracked } from './checks.js'
import type { VrrpInstance } from './summary.js'

/** A `vrrp_instance` as keepalived runs it, with the lines behind its values. */
export interface Instance extends VrrpInstance {
  block: Block
  /** The lines of `virtual_ipaddress`. */
  addressLines: Block[]
  tracked: Tracked[]
  /** It also depends on a file or a BFD session, which other programs control. */
  tracksMore: boolean
  /** `unicast_src_ip`. */
  source: string | undefined
  /**
   * Type and the 8 characters of the password that keepalived uses. Only for comparisons. Undefined
   * if a placeholder hides it.
   */
  authentication: string | undefined
  /** `vrrp_strict` or `strict_mode`. */
  strict: boolean
}

export interface Surroundings {
  globals: readonly Block[]
  /** The `vrrp_sync_group` of the instance. */
  group: Block | undefined
  tracked(owner: Block): Tracked[]
  /** The file is a template with branches. */
  branches: boolean
}

export const isAddress = (word: string): boolean =>
  parseAddress(word) !== undefined || /^[\da-f]*:[\da-f:.]+$/i.test(word)

export const addressIn = ({ words }: Block): string => words[0]?.split('/')[0] ?? ''

/**
 * Whether a template or a person still has to fill in this value: `$NAME`, `<priority>`, `__ID__`,
 * `%ID%`.
 */
export const isPlaceholder = (word: string): boolean => /[$<>%@[\]]|^_|^[A-Z][A-Z\d_-]+$/.test(word)

/** An invalid number leaves the default, also `100;`. */
const wholeNumber = (line: Block | undefined, absent: number | undefined): number | undefined => {
  const word = line?.words[1]
  if (word === undefined) return absent
  if (!/^\d+[;,]?$/.test(word)) return undefined
  return Number(word) >= 1 && Number(word) <= 255 ? Number(word) : absent
}

const authenticationOf = (within: readonly Block[]): string | undefined => {
  const lines = entriesOf(within, 'authentication')
  const [type = '', password = ''] = ['auth_type', 'auth_pass'].map(
    (keyword) => lastOf(lines, keyword)?.words[1] ?? '',
  )
  if (/[$<]/.test(type + password) || password === 'REDACTED') return undefined

  return (type === 'PASS' || type === 'AH') && password !== ''
    ? `${type} ${password.slice(0, 8)}`
    : ''
}

export const instanceOf = (
  block: Block,
  { globals, group, tracked: trackedOf, branches }: Surroundings,
): Instance => {
  const within = block.children
  const wordOf = (keyword: string): string | undefined => lastOf(within, keyword)?.words[1]
  const addressLines = entriesOf(within, 'virtual_ipaddress')
  const addresses = addressLines.map(addressIn).filter(isAddress)
  const isVersion3 =
    (wordOf('version') ?? lastOf(globals, 'vrrp_version')?.words[1]) === '3' ||
    addresses[0]?.includes(':') === true
  const advert = Math.max(0, numberOf(within, 'advert_int', 1) ?? 1) || 1
  const hasBranches = branches && within.filter(({ words }) => words[0] === 'priority').length > 1

  const priority = hasBranches ? undefined : wholeNumber(lastOf(within, 'priority'), 100)
  const inGroup =
    group !== undefined &&
    entriesOf(group.children, 'group').flatMap(({ words }) => words).length > 1
  const groupWeighs = ['sync_group_tracking_weight', 'global_tracking'].some((keyword) =>
    lastOf(group?.children ?? [], keyword),
  )
  const dropsWeights =
    priority === 255 ? 'owner' : inGroup && !groupWeighs ? 'sync-group' : undefined

  const own = trackedOf(block).map(
    (one): Tracked =>
      dropsWeights && !one.ignored && one.check?.weight ? { ...one, ignored: dropsWeights } : one,
  )
  const tracked = [...own, ...(group ? trackedOf(group) : [])]
  const strictMode = lastOf(within, 'strict_mode')
  const strict = strictMode
    ? !/^(off|false|no)$/.test(strictMode.words[1] ?? '')
    : lastOf(globals, 'vrrp_strict') !== undefined

  const startsAsMaster = within.some(({ words }) => words[0] === 'state' && words[1] !== 'BACKUP')
  const peers = entriesOf(within, 'unicast_peer').map(addressIn)
  return {
    name: block.words[1] ?? '',
    at: { file: block.file.path, line: block.line },
    addresses,
    routerId: wholeNumber(lastOf(within, 'virtual_router_id'), undefined),
    version: isVersion3 ? 3 : 2,
    advertMs: Math.round(isVersion3 ? advert * 1000 : Math.max(1, Math.round(advert)) * 1000),
    priority,
    preempts: !lastOf(within, 'nopreempt') || startsAsMaster || priority === 255,
    interface: wordOf('interface'),
    peers,
    checks: tracked.flatMap(({ check, ignored }) => (check && !ignored ? [check] : [])),
    block,
    addressLines,
    tracked,
    tracksMore: [within, group?.children ?? []].some(
      (lines) => lastOf(lines, 'track_file') ?? lastOf(lines, 'track_bfd'),
    ),
    source: wordOf('unicast_src_ip') ?? wordOf('mcast_src_ip'),
    authentication: isVersion3 || strict ? '' : authenticationOf(within),
    strict,
  }
}
