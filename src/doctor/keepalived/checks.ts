// Parses keepalived's health checks: their definitions, and the `track_*` entries that use them.

import type { Siblings } from '../analyzer.js'
import {
  type Block,
  findBlocks,
  findLastBlock,
  listBlockEntries,
  readNumberSetting,
} from './blocks.js'
import { analyzeCheckScript, findScriptPath, type ScriptBehaviour } from './check-script.js'
import type { VrrpCheck } from './summary.js'

/** A `vrrp_script` or `vrrp_track_process`. */
export interface CheckDefinition extends VrrpCheck, Pick<ScriptBehaviour, 'stopsKeepalived'> {
  name: string
  block: Block
  /** The value of `script`, with the text of the file that it runs. */
  text: string
  /** The path of the script or binary that the check runs. */
  program: string | undefined
  /** True for a script whose timing and weight are all literal numbers, not placeholders. */
  exact: boolean
}

/** An entry of `track_script` or `track_process`. */
export interface TrackedCheck {
  entry: Block
  /** The definition, with the entry's weight applied. Undefined if no check has this name. */
  check: CheckDefinition | undefined
  /**
   * Why keepalived ignores the check. Weighted checks are ignored with priority 255 (VRRP's address
   * `owner`) and in a `sync-group`.
   */
  ignored?: 'not-defined' | 'defined-later' | 'owner' | 'sync-group'
}

const parseScriptCheck = (block: Block, siblings: Siblings): CheckDefinition => {
  const line = findLastBlock(block.children, 'script')
  const command = line?.words.slice(1).join(' ').replace(/^'|'$/g, '') ?? ''
  const scriptPath = findScriptPath(command)
  const scriptFile =
    scriptPath === undefined || /[*?]/.test(scriptPath)
      ? undefined
      : siblings.find(scriptPath, block.file)[0]
  const { kind, stopsKeepalived, limitMs } = analyzeCheckScript(scriptFile?.text ?? command)
  if (line && kind === 'unknown') {
    siblings.skip(
      line.file,
      line.line,
      scriptFile
        ? 'it is not clear what the script checks'
        : 'the check script is not among the given files',
    )
  }

  const interval = readNumberSetting(block.children, 'interval', 1)
  const timeout = readNumberSetting(block.children, 'timeout', 0)
  const fall = readNumberSetting(block.children, 'fall', 1)
  const rise = readNumberSetting(block.children, 'rise', 1)
  const weight = readNumberSetting(block.children, 'weight', 0)
  const intervalMs = Math.max(0, interval ?? 0) * 1000 || 1000

  return {
    name: block.words[1] ?? '',
    block,
    text: `${command}\n${scriptFile?.text ?? ''}`,
    program: scriptPath,
    exact: ![interval, timeout, fall, rise, weight].includes(undefined),
    kind,
    stopsKeepalived,
    intervalMs,
    timeoutMs: Math.min(
      Math.max(0, timeout ?? 0) * 1000 || intervalMs,
      limitMs || Number.POSITIVE_INFINITY,
    ),
    fall: Math.max(1, fall ?? 1),
    rise: Math.max(1, rise ?? 1),
    weight: weight ?? 0,
  }
}

/** Has no interval or timeout, because the kernel reports a process exit immediately. */
const parseProcessCheck = (block: Block): CheckDefinition => ({
  name: block.words[1] ?? '',
  block,
  text: findLastBlock(block.children, 'process')?.words.join(' ') ?? '',
  program: undefined,
  exact: false,
  kind: 'process',
  stopsKeepalived: false,
  intervalMs: 0,
  timeoutMs: 0,
  fall: 1,
  rise: 1,
  weight: readNumberSetting(block.children, 'weight', 0) ?? 0,
})

/** Keyed by `track_script NAME` and `track_process NAME`. */
export type CheckDefinitions = ReadonlyMap<string, CheckDefinition>

export const parseCheckDefinitions = (
  top: readonly Block[],
  siblings: Siblings,
): CheckDefinitions =>
  new Map([
    ...findBlocks(top, 'vrrp_script').map(
      (block) => [`track_script ${block.words[1]}`, parseScriptCheck(block, siblings)] as const,
    ),
    ...findBlocks(top, 'vrrp_track_process').map(
      (block) => [`track_process ${block.words[1]}`, parseProcessCheck(block)] as const,
    ),
  ])

/**
 * What an instance or a sync group tracks. keepalived looks a name up when it reads the entry, so
 * the definition must come first.
 */
export const listTrackedChecks = (
  instanceOrGroup: Block,
  definitions: CheckDefinitions,
  order: ReadonlyMap<Block, number>,
): TrackedCheck[] =>
  ['track_script', 'track_process'].flatMap((keyword) =>
    listBlockEntries(instanceOrGroup.children, keyword).map((entry): TrackedCheck => {
      const definition = definitions.get(`${keyword} ${entry.words[0]}`)
      if (!definition) return { entry, check: undefined, ignored: 'not-defined' }

      const check =
        entry.words[1] === 'weight'
          ? { ...definition, weight: Number.parseInt(entry.words[2] ?? '', 10) || 0 }
          : definition

      return (order.get(definition.block) ?? 0) > (order.get(instanceOrGroup) ?? 0)
        ? { entry, check, ignored: 'defined-later' }
        : { entry, check }
    }),
  )
