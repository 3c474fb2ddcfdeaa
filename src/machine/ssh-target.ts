import { sha256 } from '../base/sha256.js'
import { formatShellCommand } from './process.js'

/** How to reach one machine with OpenSSH. */
export interface SshTarget {
  name: string
  /** What ssh connects to: an address, a host name or an alias of ssh_config. */
  address: string
  /** The recorded address of the host name in `address`. ssh connects to it without DNS. */
  resolved?: string
  /**
   * The node's address, if ssh reaches its host at a different `address`. Commands run only on a
   * host that has the node's address.
   */
  nodeAddress?: string
  /** Undefined = the setting in ssh_config, or the default of ssh. */
  user?: string
  port?: number
  identityFile?: string
  /** File with trusted host keys. Absent = the user's own known_hosts. */
  knownHostsFile?: string
  /** Jump hosts, as for `ssh -J`. */
  jump?: string
  /** Directory for control sockets (control-dir.ts). Created on first use. */
  controlDir: string
  /** How long an unused connection stays open; default 120 s. */
  persistSeconds?: number
  /** Keep the connection open when the fleet is closed. True for labs, because `down` closes it. */
  keepConnection?: boolean
  /** Replaces the user's ssh_config; 'none' = no configuration file. */
  configFile?: string
  /** Further ssh_config(5) settings, as KEY=VALUE. */
  options?: readonly string[]
  /** Prefix of the ssh command, for example ['nsenter', '--net=/run/netns/quorate-demo', '--']. */
  prefix?: readonly string[]
  connectTimeoutMs?: number
  /**
   * An ID for the shared connection. Callers with different IDs get separate connections, so
   * closing one does not interrupt the commands of another.
   */
  connection?: string
  /** Hosts and subnets that scripts reach without the proxy of the machine. */
  direct?: readonly string[]
  /** Called before each command. Throws if this process must no longer change the host. */
  check?: () => void
  /** The hint for an SSH problem with this code, if the user's own ssh cannot reach the host. */
  adviseRepair?: (code: string, machine: string) => Promise<string | undefined>
}

/**
 * Path of the shared connection's socket. Its name depends on all settings of the connection, so
 * that another user or key never reuses a login.
 */
export const getControlPath = (target: SshTarget): string => {
  const identity = JSON.stringify([
    target.name,
    target.address,
    target.user,
    target.port,
    target.identityFile,
    target.knownHostsFile,
    target.prefix,
    target.connection,
    ...(target.jump ? [target.jump] : []),
  ])

  return `${target.controlDir}/${sha256(identity).slice(0, 12)}`
}

/**
 * Unlike ProxyJump, this passes the key, the trusted host keys and the ban on prompts to the last
 * jump host.
 */
const buildProxyCommand = (
  { identityFile, knownHostsFile, configFile }: SshTarget,
  jump: string,
  timeoutSeconds: number,
): string => {
  const hops = jump.split(',')
  const lastHop = hops.pop()
  const options = [
    'BatchMode=yes',
    'StrictHostKeyChecking=yes',
    `ConnectTimeout=${timeoutSeconds}`,
    'LogLevel=ERROR',
    ...(hops.length > 0 ? [`ProxyJump=${hops.join(',')}`] : []),
    ...(knownHostsFile
      ? [`UserKnownHostsFile=${knownHostsFile}`, 'GlobalKnownHostsFile=/dev/null']
      : []),
    ...(identityFile ? [`IdentityFile=${identityFile}`] : []),
  ]

  const command = formatShellCommand([
    'ssh',
    ...(configFile ? ['-F', configFile] : []),
    ...options.flatMap((option) => ['-o', option]),
  ])

  return `ProxyCommand=${command.replaceAll('%', '%%')} -W '[%h]:%p' ${formatShellCommand([`ssh://${lastHop}`])}`
}

const listUnattendedOptions = (timeoutSeconds: number): string[] => [
  'BatchMode=yes',
  `ConnectTimeout=${timeoutSeconds}`,
  'ServerAliveInterval=5',
  'ServerAliveCountMax=3',
  'LogLevel=ERROR',
  // Override what ssh_config may set for interactive sessions: a RemoteCommand would replace
  // quorate's command, and a forwarded local port can be in use.
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
]

/** The ssh command line up to a host outside the cluster. ssh_config decides how to log in. */
export const buildOtherHostArgv = (destination: string): [string, ...string[]] => [
  'ssh',
  '-T',
  ...listUnattendedOptions(10).flatMap((option) => ['-o', option]),
  '--',
  destination,
]

/**
 * The ssh command line up to the host. Unknown host keys are rejected, and ssh never prompts for a
 * password.
 */
export const buildSshArgv = (
  target: SshTarget,
  extraArgs: readonly string[] = [],
): [string, ...string[]] => {
  const timeoutSeconds = Math.max(1, Math.ceil((target.connectTimeoutMs ?? 10_000) / 1000))
  const options = [
    ...listUnattendedOptions(timeoutSeconds),
    'StrictHostKeyChecking=yes',
    'ControlMaster=auto',
    `ControlPersist=${target.persistSeconds ?? 120}`,
    `ControlPath=${getControlPath(target)}`,
    ...(target.options ?? []),
    ...(target.knownHostsFile
      ? [`UserKnownHostsFile=${target.knownHostsFile}`, 'GlobalKnownHostsFile=/dev/null']
      : []),
    ...(target.identityFile ? [`IdentityFile=${target.identityFile}`, 'IdentitiesOnly=yes'] : []),
    ...(target.jump ? [buildProxyCommand(target, target.jump, timeoutSeconds)] : []),
  ]

  const port = target.port === undefined ? [] : ['-p', String(target.port)]
  const user = target.user === undefined ? [] : ['-l', target.user]
  const config = target.configFile ? ['-F', target.configFile] : []

  const argv = [
    'ssh',
    ...config,
    '-T',
    ...extraArgs,
    ...options.flatMap((option) => ['-o', option]),
    ...port,
    ...user,
    target.address,
  ]

  const [first = 'ssh', ...rest] = [...(target.prefix ?? []), ...argv]
  return [first, ...rest]
}
