// Builds the fixes that doctor suggests for keepalived's health checks (`vrrp_script`). A check
// that always fails would remove the virtual IP from every balancer, so a fix that activates a
// check first asks the user to test it.

import type { Site } from '../analyzer.js'
import { confirmFirst, type Located } from '../correction.js'
import { findAnonymousRefusal } from '../kubernetes/anonymous-auth.js'
import type { Balancer } from './balancers.js'
import {
  type Block,
  findBlocks,
  findLastBlock,
  listBlockEntries,
  readNumberSetting,
} from './blocks.js'
import { listAnonymousPaths } from './check-script.js'
import { findCheckUrl } from './check-url.js'
import type { CheckDefinition } from './checks.js'
import { createBlockEdits, findExceededLimits } from './edits.js'

const confirmCommand = (command: string): string =>
  confirmFirst(
    command,
    'succeeds on every balancer, also on a standby',
    'this change removes the virtual IP',
  )

const confirmCheck = ({ text, block }: CheckDefinition): string => {
  const [command = ''] = text.split('\n')
  return confirmCommand(
    block.words[0] === 'vrrp_script'
      ? `timeout 1 ${command}`
      : command.replace(/^process/, 'pgrep -x'),
  )
}

/**
 * Builds a request that detects both a stopped and a hanging proxy. Any response counts as success,
 * even status 401.
 */
const buildRequest = (
  site: Site,
  balancer: Balancer,
  check?: CheckDefinition,
): { command: string; preparation: string[] } => {
  const url = findCheckUrl(site, balancer, check)
  const command = `/usr/bin/curl -sk -o /dev/null --max-time 1 ${url ?? 'https://127.0.0.1:PORT/livez'}`
  if (url) return { command, preparation: [confirmCommand(command)] }

  const target = check ? `the process that ${check.name} watches` : 'the proxy'
  const hint = `# PORT is where ${target} listens on 127.0.0.1; \`ss -ltnp\` shows it. If there is none, add a listener.`
  return { command, preparation: [confirmCommand(command), hint] }
}

/** Lowers the settings of a `vrrp_script` that exceed their limit. */
export const speedUpScript = (
  findingLine: Located,
  { block }: CheckDefinition,
  extraLimits: { timeout?: number } = {},
): string[] => {
  const interval = readNumberSetting(block.children, 'interval', 1)
  const timeout = readNumberSetting(block.children, 'timeout', 0)
  const current = {
    interval,
    timeout: timeout === 0 ? interval : timeout,
    fall: readNumberSetting(block.children, 'fall', 1),
  }

  return createBlockEdits(findingLine).set(
    block,
    findExceededLimits({ interval: 2, ...extraLimits, fall: 2 }, current),
  )
}

/**
 * Tunes a new or previously unused script. With the default `fall`, one slow response would move
 * the virtual IP.
 */
export const tuneNewScript = (findingLine: Located, check: CheckDefinition): string[] => {
  const edits = speedUpScript(findingLine, check)
  if (findLastBlock(check.block.children, 'fall')) return edits
  return [...edits, ...createBlockEdits(findingLine).add(check.block, 'fall 2')]
}

const runsScripts = (blocks: readonly Block[]): boolean =>
  blocks.some(
    ({ words: [keyword = ''], children }) =>
      /^(script|misc_path|notify\w*|quorum_(up|down))$/.test(keyword) || runsScripts(children),
  )

/**
 * Adds the security settings without which `keepalived -t` rejects a script. Skipped if the file
 * runs other scripts, because the settings would affect those too.
 */
const addScriptSecurity = (
  { config }: Balancer,
  findingLine: Located,
  firstInstance: Block,
): string[] => {
  const hasGlobal = (keyword: string): boolean =>
    findLastBlock(listBlockEntries(config.top, 'global_defs'), keyword.split(' ')[0] ?? '') !==
    undefined

  const lines = ['enable_script_security', 'script_user nobody'].filter((line) => !hasGlobal(line))
  if (lines.length === 0 || runsScripts(config.top)) return []

  const [globals] = findBlocks(config.top, 'global_defs')
  return globals
    ? createBlockEdits(findingLine).add(globals, ...lines)
    : createBlockEdits(findingLine).addBefore(
        firstInstance,
        'global_defs {',
        ...lines.map((line) => `  ${line}`),
        '}',
      )
}

/** Builds a correction that adds a script with an HTTP request and makes the instance track it. */
export const addRequestCheck = (
  site: Site,
  balancer: Balancer,
  findingLine: Located,
  check?: CheckDefinition,
): string[] => {
  const { config, instance } = balancer
  const edits = createBlockEdits(findingLine)
  const firstInstance = config.instances[0]?.block ?? instance.block
  const name = config.definitions.has('track_script proxy') ? 'proxy_responds' : 'proxy'
  const { command, preparation } = buildRequest(site, balancer, check)

  return [
    ...preparation,
    ...addScriptSecurity(balancer, findingLine, firstInstance),
    ...edits.addBefore(
      firstInstance,
      `vrrp_script ${name} {`,
      `  script "${command}"`,
      '  interval 2',
      '  fall 2',
      '  rise 2',
      '}',
    ),
    ...addTrackScript(balancer, findingLine, name),
  ]
}

export const addTrackScript = (
  { instance: { block } }: Balancer,
  findingLine: Located,
  name: string,
): string[] => createBlockEdits(findingLine).add(block, 'track_script {', `  ${name}`, '}')

/** Makes a `vrrp_script` send a request. */
export const replaceWithRequestCheck = (
  site: Site,
  balancer: Balancer,
  findingLine: Located,
  check: CheckDefinition,
): string[] => {
  const { command, preparation } = buildRequest(site, balancer, check)
  return [
    ...preparation,
    ...createBlockEdits(findingLine).set(check.block, { script: `"${command}"` }),
    ...tuneNewScript(findingLine, check),
  ]
}

/**
 * Opens a correction that lets a check release the virtual IP. A script that always fails is
 * harmless while it is ignored or weighted, but after the correction it would remove the address
 * from all balancers.
 */
export const confirmCheckWorks = (
  site: Site,
  balancer: Balancer,
  findingLine: Located,
  check: CheckDefinition | undefined,
): string[] => {
  if (!check) return []

  const servers = balancer.proxies.flatMap((proxy) => proxy.servers)
  const target = {
    names: [
      balancer.file.text,
      ...balancer.proxies.map(({ backend }) => backend),
      ...servers.map(({ name }) => name),
    ],
    addresses: servers.length > 0 ? servers.map(({ address }) => address) : ['localhost'],
  }

  const [refusal] = listAnonymousPaths(check.text).flatMap(
    (path) => findAnonymousRefusal(site, target, path) ?? [],
  )
  if (!refusal) return [confirmCheck(check)]

  const [confirmation = '', ...edits] = replaceWithRequestCheck(site, balancer, findingLine, check)
  return [
    confirmation,
    `# ${refusal.reason}, and the present script of ${check.name} fails with status 401.`,
    ...edits,
  ]
}

/**
 * Builds a correction after which any failed check releases the virtual IP. The caller has already
 * asked the user to test `confirmedCheck`.
 */
export const suggestZeroWeights = (
  { instance }: Balancer,
  findingLine: Located,
  confirmedCheck: CheckDefinition | undefined,
): string[] =>
  instance.tracked.flatMap(({ entry, check }) => {
    if (!check?.weight) return []

    const edits =
      entry.words[1] === 'weight'
        ? createBlockEdits(findingLine).replace(entry, `${entry.words[0]} weight 0`)
        : createBlockEdits(findingLine).set(check.block, { weight: 0 })

    return check.block === confirmedCheck?.block ? edits : [confirmCheck(check), ...edits]
  })
