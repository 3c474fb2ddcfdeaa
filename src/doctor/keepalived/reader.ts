// Recognises and parses keepalived.conf for doctor's rules.

import { posix } from 'node:path'
import type { Reader, Siblings, SourceFile } from '../analyzer.js'
import { getSourceLines } from '../formats/setting.js'
import { limits } from '../limits.js'
import { findVariableName } from '../proxy/placeholder.js'
import {
  type Block,
  beginsTopLevelBlock,
  findBlocks,
  listBlockEntries,
  readBlocks,
} from './blocks.js'
import { type CheckDefinitions, listTrackedChecks, parseCheckDefinitions } from './checks.js'
import { type Instance, isPlaceholder, parseVrrpInstance } from './instance.js'
import { type PreprocessedLines, preprocessConfig } from './lines.js'

/** The configuration of keepalived on one machine. */
export interface ParsedKeepalivedConfig {
  /** The name that its conditions (`@lb-1`) select, if the file serves several machines. */
  machine: string | undefined
  /** The top-level blocks. */
  top: Block[]
  /** The health checks that the file defines. */
  definitions: CheckDefinitions
  instances: Instance[]
  /** Lines may be missing, so nothing follows from the absence of a keyword. */
  partial: boolean
  /** It may be included by a file that is not given. */
  fragment: boolean
}

const toSet = (text: string): Set<string> => new Set(text.split(/\s+/))

const keywordsByBlock: ReadonlyMap<string, ReadonlySet<string>> = new Map([
  ['vrrp_script', toSet('script interval timeout weight rise fall user init_fail')],
  [
    'vrrp_instance',
    toSet(`use_vmac use_vmac_addr vmac_xmit_base use_ipvlan unicast_peer unicast_fault_no_peer check_unicast_src old_unicast_checksum
      native_ipv6 state interface vrf dont_track_primary track_interface track_script track_file track_process track_bfd mcast_src_ip
      unicast_src_ip mcast_dst_ip track_src_ip virtual_router_id unicast_ttl version priority advert_int virtual_ipaddress
      virtual_ipaddress_excluded no_virtual_ipaddress promote_secondaries linkbeat_use_polling v3_checksum_as_v2 virtual_routes
      virtual_rules accept no_accept skip_check_adv_addr strict_mode preempt nopreempt preempt_delay debug notify_backup notify_master
      notify_fault notify_stop notify_deleted notify notify_master_rx_lower_pri smtp_alert notify_priority_changes
      lvs_sync_daemon_interface garp_master_delay garp_master_refresh garp_master_repeat garp_master_refresh_repeat garp_lower_prio_delay
      garp_lower_prio_repeat down_timer_adverts timer_expired_backup thread_timer_expired garp_extra_if vmac_garp_intvl
      lower_prio_no_advert higher_prio_send_advert owner_ignore_adverts kernel_rx_buf_size authentication auth_hmac`),
  ],
])

const simpleTopLevelKeywords = toSet(
  'child_wait_time instance linkbeat_use_polling namespace_with_ipsets net_namespace net_namespace_ipvs use_pid_dir',
)

const findUnknownLines = (top: readonly Block[]): Block[] =>
  top.flatMap((block) => {
    const keyword = block.words[0] ?? ''
    if (!beginsTopLevelBlock(keyword)) return simpleTopLevelKeywords.has(keyword) ? [] : [block]
    return block.children.filter(
      ({ words }) => keywordsByBlock.get(keyword)?.has(words[0] ?? '') === false,
    )
  })

/** Such as `ADVERT_INT 1`. Without a value, the word is more likely a placeholder. */
const isKeywordInUpperCase = ({ words: [first = '', value] }: Block): boolean =>
  value !== undefined && !isKnownKeyword(first) && isKnownKeyword(first.toLowerCase())

/** A variable or an ellipsis that stands for whole lines. */
const isInsertion = (block: Block): boolean => {
  const [first = ''] = block.words
  return (isPlaceholder(first) && !isKeywordInUpperCase(block)) || first.startsWith('..')
}

/** The names of checks, such as `TCP_CHECK`, look like placeholders, so only variables count. */
const findInsertedServers = (top: readonly Block[]): Block[] =>
  listBlockEntries(top, 'virtual_server')
    .flatMap((block) => [block, ...block.children])
    .filter(({ words }) => /^[$<]/.test(words[0] ?? ''))

const describeInsertion = ({ file, line }: Block): string => {
  const name = findVariableName(getSourceLines(file)[line - 1] ?? '')
  return name ? `the value of ${name} is unknown` : 'a template inserts lines here'
}

const isKnownKeyword = (word: string): boolean =>
  beginsTopLevelBlock(word) || [...keywordsByBlock.values()].some((known) => known.has(word))

const parseConfig = (
  file: SourceFile,
  siblings: Siblings,
  { lines, partial, branches }: PreprocessedLines,
  machine: string | undefined,
): ParsedKeepalivedConfig => {
  const top = readBlocks(lines)
  const unknownLines = findUnknownLines(top)
  const insertions = [...unknownLines.filter(isInsertion), ...findInsertedServers(top)]
  for (const line of insertions) siblings.skip(line.file, line.line, describeInsertion(line))

  // Hidden lines and the branches of a template can open and close blocks.
  const hidesLines = partial || insertions.length > 0
  for (const line of unknownLines.filter((candidate) => !isInsertion(candidate))) {
    const mayBeValid = hidesLines || (branches && isKnownKeyword(line.words[0] ?? ''))
    const reason = mayBeValid
      ? 'a template or a missing file hides the block of this line'
      : 'keepalived does not accept this keyword here'
    const caseHint = isKeywordInUpperCase(line) ? '; write it in lower case' : ''
    siblings.skip(line.file, line.line, reason + caseHint)
  }

  const definitions = parseCheckDefinitions(top, siblings)
  const order = new Map(top.map((block, i) => [block, i]))
  const groups = new Map(
    findBlocks(top, 'vrrp_sync_group').flatMap((group) =>
      listBlockEntries(group.children, 'group').flatMap(({ words }) =>
        words.map((name) => [name, group] as const),
      ),
    ),
  )

  const globals = listBlockEntries(top, 'global_defs')
  const listTracked = (owner: Block) => listTrackedChecks(owner, definitions, order)
  return {
    machine,
    top,
    definitions,
    instances: findBlocks(top, 'vrrp_instance').map((block) =>
      parseVrrpInstance(block, {
        globals,
        group: groups.get(block.words[1] ?? ''),
        tracked: listTracked,
        branches,
      }),
    ),
    partial: partial || unknownLines.some(isInsertion),
    fragment: !/keepalived/i.test(posix.basename(file.path)) && globals.length === 0,
  }
}

/** A copy or an example, which keepalived does not read. */
export const isBackupOrSample = (path: string): boolean =>
  /(\.(bak|old|orig|sample|example|save|before-quorate|dpkg-\w+|rpm\w+)|~)$/.test(path)

/**
 * A file with conditions gives one configuration for each machine that it names, unless its host is
 * one of them.
 */
export const keepalivedReader: Reader<ParsedKeepalivedConfig[]> = {
  name: 'keepalived',
  recognises: ({ path, text }) =>
    // Exclude scripts, playbooks and manuals, which may quote whole configurations.
    !/\.(sh|bash|ya?ml|md|rst|py|rb|go|json|html|tf|adoc|c|js|ts|java|pp|log)$/.test(path) &&
    !text.startsWith('#!/') &&
    (/^[ \t]*(@\S+[ \t]+)?(vrrp_instance|vrrp_script|virtual_server)[ \t]+\S/m.test(text) ||
      posix.basename(path) === 'keepalived.conf'),
  parse: (file, siblings) => {
    const hasMain = siblings.files.some(
      ({ path }) => path === `${posix.dirname(file.path)}/keepalived.conf`.replace(/^\.\//, ''),
    )
    if (isBackupOrSample(file.path) && (hasMain || file.host !== undefined)) {
      return void siblings.skip(file, undefined, 'it is a sample or a backup')
    }

    const reportedLines = new Set<string>()
    const deduplicatingSiblings: Siblings = {
      ...siblings,
      skip: (skippedFile, line, reason) => {
        const location = `${skippedFile.path}:${line}`
        if (reportedLines.has(location)) return

        reportedLines.add(location)
        siblings.skip(skippedFile, line, reason)
      },
    }

    const host = file.host?.split('.')[0]
    const lines = preprocessConfig(file, deduplicatingSiblings, host)
    if (lines.names.size === 0 || lines.names.has(host ?? '')) {
      return [parseConfig(file, deduplicatingSiblings, lines, undefined)]
    }

    if (lines.names.size > limits.keepalivedMachines) {
      const reason = `doctor reads it only for the first ${limits.keepalivedMachines} machines that it names`
      siblings.skip(file, undefined, reason)
    }

    const machineConfigs = [...lines.names]
      .slice(0, limits.keepalivedMachines)
      .map((name) =>
        parseConfig(
          file,
          deduplicatingSiblings,
          preprocessConfig(file, deduplicatingSiblings, name),
          name,
        ),
      )

    // `@^lb-1` describes the other machine of a pair.
    return machineConfigs.length === 1 && file.text.includes('@^')
      ? [...machineConfigs, parseConfig(file, deduplicatingSiblings, lines, 'the other machine')]
      : machineConfigs
  },
}
