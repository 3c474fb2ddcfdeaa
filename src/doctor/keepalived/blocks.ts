import { checkNesting } from '../limits.js'
import type { Line } from './lines.js'

/** A line with the lines of its block. */
export interface Block extends Line {
  children: Block[]
}

/** `list`: values until the next closing brace. `nested`: any blocks, by their braces. */
type Grammar = 'list' | 'nested' | ReadonlyMap<string, Grammar>

const blocks = (kind: Grammar, names: string): [string, Grammar][] =>
  names.split(' ').map((name) => [name, kind])

const tracks = 'track_interface track_script track_file track_process track_bfd'

const topLevel = new Map<string, Grammar>([
  ['global_defs', new Map(blocks('list', 'notification_email'))],
  ['vrrp_script', new Map()],
  ['vrrp_sync_group', new Map(blocks('list', `group ${tracks}`))],
  [
    'vrrp_instance',
    new Map([
      ...blocks(
        'list',
        `unicast_peer virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules ${tracks}`,
      ),
      ...blocks(new Map(), 'authentication auth_hmac'),
    ]),
  ],
  ...blocks(
    'nested',
    'virtual_server virtual_server_group vrrp_track_process vrrp_track_file track_file track_group garp_group',
  ),
  ...blocks(
    'nested',
    'static_ipaddress static_routes static_rules bfd_instance SSL linkbeat_interfaces interface_up_down_delays',
  ),
])

export const beginsTopLevelBlock = (keyword: string): boolean => topLevel.has(keyword)

/**
 * Groups lines as keepalived does: by keywords, not by braces. It ignores the opening brace of an
 * unknown keyword, so the closing one ends the surrounding block. The end of the file closes all
 * blocks.
 */
export const readBlocks = (lines: readonly Line[]): Block[] => {
  let next = 0

  const read = (grammar: Grammar, depth: number): Block[] => {
    checkNesting(depth)
    const children: Block[] = []
    if (lines[next]?.words[0] === '{') next++

    for (let line = lines[next++]; line; line = lines[next++]) {
      const keyword = line.words[0] ?? ''
      if (keyword === '}' && depth > 0) break
      if (keyword === '{' || keyword === '}') continue

      const opens = grammar === 'nested' && lines[next]?.words[0] === '{' ? 'nested' : undefined
      const inner = typeof grammar === 'string' ? opens : grammar.get(keyword)
      children.push({ ...line, children: inner ? read(inner, depth + 1) : [] })
    }

    return children
  }

  return read(topLevel, 0)
}

export const allOf = (within: readonly Block[], keyword: string): Block[] =>
  within.filter(({ words }) => words[0] === keyword)

/** If a keyword is repeated, the last one counts. */
export const lastOf = (within: readonly Block[], keyword: string): Block | undefined =>
  allOf(within, keyword).at(-1)

/** The lines of all blocks with this keyword. */
export const entriesOf = (within: readonly Block[], keyword: string): Block[] =>
  allOf(within, keyword).flatMap(({ children }) => children)

/** Undefined if the value is a placeholder. Like keepalived, it ignores what follows the number. */
export const numberOf = (
  within: readonly Block[],
  keyword: string,
  absent: number,
): number | undefined => {
  const found = lastOf(within, keyword)
  if (!found) return absent
  const value = /^[-+]?(\d+\.?\d*|\.\d+)(?![\d.]*\$)/.exec(found.words[1] ?? '')?.[0]
  return value === undefined ? undefined : Number(value)
}
