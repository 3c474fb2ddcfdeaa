import { firstConfirm, type Located } from '../correction.js'
import { anonymousRefusalOf } from '../kubernetes/anonymous.js'
import type { Site } from '../program.js'
import type { Balancer } from './balancers.js'
import { allOf, type Block, entriesOf, lastOf, numberOf } from './blocks.js'
import { anonymousPathsOf } from './check-script.js'
import { findCheckUrl } from './check-url.js'
import type { Definition } from './checks.js'
import { editsAt, findExceededLimits } from './edits.js'

const confirm = (command: string): string =>
  firstConfirm(
    command,
    'succeeds on every balancer, also on a standby',
    'this change removes the virtual IP',
  )

const confirmCheck = ({ text, block }: Definition): string => {
  const [command = ''] = text.split('\n')
  return confirm(
    block.words[0] === 'vrrp_script'
      ? `timeout 1 ${command}`
      : command.replace(/^process/, 'pgrep -x'),
  )
}

/** A request that notices a stopped and a hanging proxy. Any response counts, also status 401. */
const buildRequest = (
  site: Site,
  balancer: Balancer,
  check?: Definition,
): { command: string; preparation: string[] } => {
  const url = findCheckUrl(site, balancer, check)
  const command = `/usr/bin/curl -sk -o /dev/null --max-time 1 ${url ?? 'https://127.0.0.1:PORT/livez'}`
  if (url) return { command, preparation: [confirm(command)] }

  const target = check ? `the process that ${check.name} watches` : 'the proxy'
  const hint = `# PORT is where ${target} listens on 127.0.0.1; \`ss -ltnp\` shows it. If there is none, add a listener.`
  return { command, preparation: [confirm(command), hint] }
}

/** Lowers the settings of a `vrrp_script` that exceed their limit. */
export const speedUpScript = (
  home: Located,
  { block }: Definition,
  moreLimits: { timeout?: number } = {},
): string[] => {
  const interval = numberOf(block.children, 'interval', 1)
  const timeout = numberOf(block.children, 'timeout', 0)
  const current = {
    interval,
    timeout: timeout === 0 ? interval : timeout,
    fall: numberOf(block.children, 'fall', 1),
  }

  return editsAt(home).set(
    block,
    findExceededLimits({ interval: 2, ...moreLimits, fall: 2 }, current),
  )
}

/** For a script that is new or was unused. By default, one slow response moves the virtual IP. */
export const tuneNewScript = (home: Located, check: Definition): string[] => {
  const edits = speedUpScript(home, check)
  if (lastOf(check.block.children, 'fall')) return edits
  return [...edits, ...editsAt(home).add(check.block, 'fall 2')]
}

const runsScripts = (blocks: readonly Block[]): boolean =>
  blocks.some(
    ({ words: [keyword = ''], children }) =>
      /^(script|misc_path|notify\w*|quorum_(up|down))$/.test(keyword) || runsScripts(children),
  )

/**
 * Without these, `keepalived -t` refuses a script. If the file runs others, they would apply to
 * those too.
 */
const securityFor = ({ config }: Balancer, home: Located, first: Block): string[] => {
  const has = (keyword: string): boolean =>
    lastOf(entriesOf(config.top, 'global_defs'), keyword.split(' ')[0] ?? '') !== undefined

  const lines = ['enable_script_security', 'script_user nobody'].filter((line) => !has(line))
  if (lines.length === 0 || runsScripts(config.top)) return []

  const [globals] = allOf(config.top, 'global_defs')
  return globals
    ? editsAt(home).add(globals, ...lines)
    : editsAt(home).addBefore(first, 'global_defs {', ...lines.map((line) => `  ${line}`), '}')
}

/** Lets the instance track a new script with a request. */
export const addRequest = (
  site: Site,
  balancer: Balancer,
  home: Located,
  check?: Definition,
): string[] => {
  const { config, instance } = balancer
  const edits = editsAt(home)
  const first = config.instances[0]?.block ?? instance.block
  const name = config.definitions.has('track_script proxy') ? 'proxy_responds' : 'proxy'
  const { command, preparation } = buildRequest(site, balancer, check)

  return [
    ...preparation,
    ...securityFor(balancer, home, first),
    ...edits.addBefore(
      first,
      `vrrp_script ${name} {`,
      `  script "${command}"`,
      '  interval 2',
      '  fall 2',
      '  rise 2',
      '}',
    ),
    ...track(balancer, home, name),
  ]
}

export const track = ({ instance: { block } }: Balancer, home: Located, name: string): string[] =>
  editsAt(home).add(block, 'track_script {', `  ${name}`, '}')

/** Makes a `vrrp_script` send a request. */
export const replaceByRequest = (
  site: Site,
  balancer: Balancer,
  home: Located,
  check: Definition,
): string[] => {
  const { command, preparation } = buildRequest(site, balancer, check)
  return [
    ...preparation,
    ...editsAt(home).set(check.block, { script: `"${command}"` }),
    ...tuneNewScript(home, check),
  ]
}

/**
 * Begins a correction that lets a check release the address. A script that always fails does no
 * harm while it is ignored or has a weight, and afterwards takes the address from all balancers.
 */
export const beforeRelyingOn = (
  site: Site,
  balancer: Balancer,
  home: Located,
  check: Definition | undefined,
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

  const [refusal] = anonymousPathsOf(check.text).flatMap(
    (path) => anonymousRefusalOf(site, target, path) ?? [],
  )
  if (!refusal) return [confirmCheck(check)]

  const [test = '', ...edits] = replaceByRequest(site, balancer, home, check)
  return [
    test,
    `# ${refusal.reason}, and the present script of ${check.name} fails with status 401.`,
    ...edits,
  ]
}

/**
 * Makes a failure of each check of an instance release the address. The caller tests `confirmed`.
 */
export const withoutWeights = (
  { instance }: Balancer,
  home: Located,
  confirmed: Definition | undefined,
): string[] =>
  instance.tracked.flatMap(({ entry, check }) => {
    if (!check?.weight) return []

    const edits =
      entry.words[1] === 'weight'
        ? editsAt(home).replace(entry, `${entry.words[0]} weight 0`)
        : editsAt(home).set(check.block, { weight: 0 })

    return check.block === confirmed?.block ? edits : [confirmCheck(check), ...edits]
  })
