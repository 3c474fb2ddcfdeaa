// Derives the effective settings of a keepalived `vrrp_instance`, including defaults and the
// settings that keepalived silently ignores.

import { parseAddress } from '../../base/ipv4.js'
import { type Block, findLastBlock, listBlockEntries, readNumberSetting } from './blocks.js'
import type { TrackedCheck } from './checks.js'
import type { VrrpInstance } from './summary.js'

/** A `vrrp_instance` as keepalived runs it, with the lines behind its values. */
export interface Instance extends VrrpInstance {
  block: Block
  /** The lines of `virtual_ipaddress`. */
  addressLines: Block[]
  tracked: TrackedCheck[]
  /** It also depends on a file or a BFD session, which other processes control. */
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

export interface InstanceContext {
  globals: readonly Block[]
  /** The `vrrp_sync_group` of the instance. */
  group: Block | undefined
  /** Lists the checks that an instance or a sync group tracks. */
  tracked(owner: Block): TrackedCheck[]
  /** The file is a template with branches. */
  branches: boolean
}

export const isAddress = (word: string): boolean =>
  parseAddress(word) !== undefined || /^[\da-f]*:[\da-f:.]+$/i.test(word)

export const getLineAddress = ({ words }: Block): string => words[0]?.split('/')[0] ?? ''

/**
 * Whether a template or a person still has to fill in this value: `$NAME`, `<priority>`, `__ID__`,
 * `%ID%`.
 */
export const isPlaceholder = (word: string): boolean => /[$<>%@[\]]|^_|^[A-Z][A-Z\d_-]+$/.test(word)

/** Reads a number from 1 to 255. An invalid number, including `100;`, yields the default. */
const parseByteValue = (
  line: Block | undefined,
  defaultValue: number | undefined,
): number | undefined => {
  const word = line?.words[1]
  if (word === undefined) return defaultValue
  if (!/^\d+[;,]?$/.test(word)) return undefined
  return Number(word) >= 1 && Number(word) <= 255 ? Number(word) : defaultValue
}

const readAuthentication = (settings: readonly Block[]): string | undefined => {
  const lines = listBlockEntries(settings, 'authentication')
  const [type = '', password = ''] = ['auth_type', 'auth_pass'].map(
    (keyword) => findLastBlock(lines, keyword)?.words[1] ?? '',
  )
  if (/[$<]/.test(type + password) || password === 'REDACTED') return undefined

  return (type === 'PASS' || type === 'AH') && password !== ''
    ? `${type} ${password.slice(0, 8)}`
    : ''
}

/** Why keepalived ignores the weighted checks of an instance, if it does. */
const findReasonToIgnoreWeights = (
  priority: number | undefined,
  group: Block | undefined,
): TrackedCheck['ignored'] => {
  // VRRP reserves 255 for the address owner, whose priority never changes.
  if (priority === 255) return 'owner'
  if (!group) return undefined

  const members = listBlockEntries(group.children, 'group').flatMap(({ words }) => words)
  const allowsWeights = ['sync_group_tracking_weight', 'global_tracking'].some((keyword) =>
    findLastBlock(group.children, keyword),
  )
  return members.length > 1 && !allowsWeights ? 'sync-group' : undefined
}

export const parseVrrpInstance = (
  block: Block,
  { globals, group, tracked: listTracked, branches }: InstanceContext,
): Instance => {
  const settings = block.children
  const getValue = (keyword: string): string | undefined =>
    findLastBlock(settings, keyword)?.words[1]
  const addressLines = listBlockEntries(settings, 'virtual_ipaddress')
  const addresses = addressLines.map(getLineAddress).filter(isAddress)
  const isVersion3 =
    (getValue('version') ?? findLastBlock(globals, 'vrrp_version')?.words[1]) === '3' ||
    addresses[0]?.includes(':') === true
  const advertSeconds = Math.max(0, readNumberSetting(settings, 'advert_int', 1) ?? 1) || 1
  const hasBranches = branches && settings.filter(({ words }) => words[0] === 'priority').length > 1

  const priority = hasBranches
    ? undefined
    : parseByteValue(findLastBlock(settings, 'priority'), 100)
  const ignoreReason = findReasonToIgnoreWeights(priority, group)
  const instanceChecks = listTracked(block).map(
    (entry): TrackedCheck =>
      ignoreReason && !entry.ignored && entry.check?.weight
        ? { ...entry, ignored: ignoreReason }
        : entry,
  )
  const tracked = [...instanceChecks, ...(group ? listTracked(group) : [])]

  const strictMode = findLastBlock(settings, 'strict_mode')
  const strict = strictMode
    ? !/^(off|false|no)$/.test(strictMode.words[1] ?? '')
    : findLastBlock(globals, 'vrrp_strict') !== undefined

  const startsAsMaster = settings.some(({ words }) => words[0] === 'state' && words[1] !== 'BACKUP')
  const peers = listBlockEntries(settings, 'unicast_peer').map(getLineAddress)
  return {
    name: block.words[1] ?? '',
    at: { file: block.file.path, line: block.line },
    addresses,
    routerId: parseByteValue(findLastBlock(settings, 'virtual_router_id'), undefined),
    version: isVersion3 ? 3 : 2,
    advertMs: Math.round(
      isVersion3 ? advertSeconds * 1000 : Math.max(1, Math.round(advertSeconds)) * 1000,
    ),
    priority,
    preempts: !findLastBlock(settings, 'nopreempt') || startsAsMaster || priority === 255,
    interface: getValue('interface'),
    peers,
    checks: tracked.flatMap(({ check, ignored }) => (check && !ignored ? [check] : [])),
    block,
    addressLines,
    tracked,
    tracksMore: [settings, group?.children ?? []].some(
      (lines) => findLastBlock(lines, 'track_file') ?? findLastBlock(lines, 'track_bfd'),
    ),
    source: getValue('unicast_src_ip') ?? getValue('mcast_src_ip'),
    authentication: isVersion3 || strict ? '' : readAuthentication(settings),
    strict,
  }
}
