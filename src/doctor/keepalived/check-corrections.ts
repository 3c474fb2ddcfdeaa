import { firstConfirm, type Located } from '../correction.js'
import { anonymousRefusalOf } from '../kubernetes/anonymous.js'
import type { Site } from '../program.js'
import type { Balancer } from './balancers.js'
import { allOf, type Block, entriesOf, lastOf } from './blocks.js'
import { anonymousPathsOf } from './check-script.js'
import type { Definition } from './checks.js'
import { editsAt } from './edits.js'

/** A request that notices a stopped and a hanging proxy. Any response counts, so it needs no credentials. */
const requestOf = ({ proxies: [proxy], instance }: Balancer): string => {
  const local = (address = '*'): string => (address === '*' || instance.addresses.includes(address) ? '127.0.0.1' : address)
  const { monitor, listeners: [listener] = [] } = proxy ?? {}
  const url = monitor
    ? `http://${local(monitor.address)}:${monitor.port}${monitor.path}`
    : `https://${local(listener?.address)}:${listener?.port ?? 6443}/livez`
  return `/usr/bin/curl -sk -o /dev/null --max-time 1 ${url}`
}

const confirm = (command: string): string =>
  firstConfirm(command, 'succeeds on every balancer, also on a standby', 'this change removes the virtual IP')

const runsScripts = (blocks: readonly Block[]): boolean =>
  blocks.some(
    ({ words: [keyword = ''], children }) => /^(script|misc_path|notify\w*|quorum_(up|down))$/.test(keyword) || runsScripts(children),
  )

/** Without these, `keepalived -t` refuses a script. If the file runs others, they would apply to those too. */
const securityFor = ({ config }: Balancer, home: Located, first: Block): string[] => {
  const has = (keyword: string): boolean => lastOf(entriesOf(config.top, 'global_defs'), keyword.split(' ')[0] ?? '') !== undefined
  const lines = ['enable_script_security', 'script_user nobody'].filter((line) => !has(line))
  if (lines.length === 0 || runsScripts(config.top)) return []
  const [globals] = allOf(config.top, 'global_defs')
  return globals
    ? editsAt(home).add(globals, ...lines)
    : editsAt(home).addBefore(first, 'global_defs {', ...lines.map((one) => `  ${one}`), '}')
}

/** Lets the instance track a new script with a request. */
export const addRequest = (balancer: Balancer, home: Located): string[] => {
  const { config, instance } = balancer
  const edits = editsAt(home)
  const first = config.instances[0]?.block ?? instance.block
  const name = config.definitions.has('track_script proxy') ? 'proxy_responds' : 'proxy'
  return [
    confirm(requestOf(balancer)),
    ...securityFor(balancer, home, first),
    ...edits.addBefore(first, `vrrp_script ${name} {`, `  script "${requestOf(balancer)}"`, '  interval 2', '  fall 2', '  rise 2', '}'),
    ...track(balancer, home, name),
  ]
}

export const track = ({ instance: { block } }: Balancer, home: Located, name: string): string[] =>
  editsAt(home).add(block, 'track_script {', `  ${name}`, '}')

/** Makes a `vrrp_script` send a request. */
export const replaceByRequest = (balancer: Balancer, home: Located, { block }: Definition): string[] => [
  confirm(requestOf(balancer)),
  ...editsAt(home).set(block, { script: `"${requestOf(balancer)}"`, interval: 2, fall: 2 }),
]

/**
 * Begins a correction that lets a check release the address. A script that always fails does no harm while it is ignored or has a weight,
 * and afterwards takes the address from all balancers.
 */
export const beforeRelyingOn = (site: Site, balancer: Balancer, home: Located, check: Definition | undefined): string[] => {
  if (!check) return []
  const servers = balancer.proxies.flatMap((proxy) => proxy.servers)
  const target = {
    names: [balancer.file.text, ...balancer.proxies.map(({ backend }) => backend), ...servers.map(({ name }) => name)],
    addresses: servers.length > 0 ? servers.map(({ address }) => address) : ['localhost'],
  }
  const [refusal] = anonymousPathsOf(check.text).flatMap((path) => anonymousRefusalOf(site, target, path) ?? [])
  if (!refusal) {
    const [command = ''] = check.text.split('\n')
    return [confirm(check.block.words[0] === 'vrrp_script' ? `timeout 1 ${command}` : command.replace(/^process/, 'pgrep -x'))]
  }
  const [test = '', ...edits] = replaceByRequest(balancer, home, check)
  return [test, `# ${refusal.reason}, and the present script of ${check.name} fails with status 401.`, ...edits]
}

/** Makes a failure of each check of an instance release the address. */
export const withoutWeights = ({ instance }: Balancer, home: Located): string[] =>
  instance.tracked.flatMap(({ entry, check }) => {
    if (!check?.weight) return []
    return entry.words[1] === 'weight'
      ? editsAt(home).replace(entry, `${entry.words[0]} weight 0`)
      : editsAt(home).set(check.block, { weight: 0 })
  })
