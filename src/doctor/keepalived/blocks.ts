// Builds the tree of blocks from the lines of keepalived.conf, and looks up settings in it.

import { checkNesting } from '../limits.js'
import type { Line } from './lines.js'

/** A configuration line and, if it opens a block, the lines inside that block. */
export interface Block extends Line {
  children: Block[]
}

/**
 * A `list` holds values up to the next closing brace. `nested` holds arbitrary blocks, delimited by
 * braces. A map gives the grammar of each keyword that opens a block.
 */
type Grammar = 'list' | 'nested' | ReadonlyMap<string, Grammar>

const toGrammarEntries = (kind: Grammar, names: string): [string, Grammar][] =>
  names.split(' ').map((name) => [name, kind])

const trackKeywords = 'track_interface track_script track_file track_process track_bfd'

const topLevelGrammar = new Map<string, Grammar>([
  ['global_defs', new Map(toGrammarEntries('list', 'notification_email'))],
  ['vrrp_script', new Map()],
  ['vrrp_sync_group', new Map(toGrammarEntries('list', `group ${trackKeywords}`))],
  [
    'vrrp_instance',
    new Map([
      ...toGrammarEntries(
        'list',
        `unicast_peer virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules ${trackKeywords}`,
      ),
      ...toGrammarEntries(new Map(), 'authentication auth_hmac'),
    ]),
  ],
  ...toGrammarEntries(
    'nested',
    'virtual_server virtual_server_group vrrp_track_process vrrp_track_file track_file track_group garp_group',
  ),
  ...toGrammarEntries(
    'nested',
    'static_ipaddress static_routes static_rules bfd_instance SSL linkbeat_interfaces interface_up_down_delays',
  ),
])

export const beginsTopLevelBlock = (keyword: string): boolean => topLevelGrammar.has(keyword)

/**
 * Groups lines as keepalived does: by keywords, not by braces. It ignores the opening brace of an
 * unknown keyword, so the closing one ends the surrounding block. The end of the file closes all
 * blocks.
 */
export const readBlocks = (lines: readonly Line[]): Block[] => {
  let nextIndex = 0

  const read = (grammar: Grammar, depth: number): Block[] => {
    checkNesting(depth)
    const children: Block[] = []
    if (lines[nextIndex]?.words[0] === '{') nextIndex++

    for (let line = lines[nextIndex++]; line; line = lines[nextIndex++]) {
      const keyword = line.words[0] ?? ''
      if (keyword === '}' && depth > 0) break
      if (keyword === '{' || keyword === '}') continue

      const braceGrammar =
        grammar === 'nested' && lines[nextIndex]?.words[0] === '{' ? 'nested' : undefined
      const childGrammar = typeof grammar === 'string' ? braceGrammar : grammar.get(keyword)
      children.push({ ...line, children: childGrammar ? read(childGrammar, depth + 1) : [] })
    }

    return children
  }

  return read(topLevelGrammar, 0)
}

export const findBlocks = (blocks: readonly Block[], keyword: string): Block[] =>
  blocks.filter(({ words }) => words[0] === keyword)

/** If a keyword is repeated, the last one counts. */
export const findLastBlock = (blocks: readonly Block[], keyword: string): Block | undefined =>
  findBlocks(blocks, keyword).at(-1)

/** The lines of all blocks with this keyword. */
export const listBlockEntries = (blocks: readonly Block[], keyword: string): Block[] =>
  findBlocks(blocks, keyword).flatMap(({ children }) => children)

/** Undefined if the value is a placeholder. Like keepalived, it ignores what follows the number. */
export const readNumberSetting = (
  blocks: readonly Block[],
  keyword: string,
  defaultValue: number,
): number | undefined => {
  const line = findLastBlock(blocks, keyword)
  if (!line) return defaultValue

  const value = /^[-+]?(\d+\.?\d*|\.\d+)(?![\d.]*\$)/.exec(line.words[1] ?? '')?.[0]
  return value === undefined ? undefined : Number(value)
}
