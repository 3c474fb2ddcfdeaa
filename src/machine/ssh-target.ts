import { sha256 } from '../base/sha256.js'
import { pasteable } from './process.js'

export interface SshTarget {
  name: string
  /** What ssh connects to: an address, a host name or an alias of ssh_config. */
  address: string
  /** The recorded address of the host name in `address`. ssh connects to it without DNS. */
  resolved?: string
  /**
   * The address of the node, if `address` is another way to its host. Commands run only on a host
   * that has it.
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
   * Users of the same machine with different values do not share a connection, so none of them ends
   * the commands of another.
   */
  connection?: string
  /** Hosts and subnets that scripts reach without the proxy of the machine. */
  direct?: readonly string[]
  /** Called before each command. It can throw. */
  check?: () => void
}

/**
 * Path of the shared connection's socket. Its name depends on all settings of the connection, so
 * that another user or key never reuses a login.
 */
export const controlPathOf = (t: SshTarget): string => {
  const who = JSON.stringify([
    t.name,
    t.address,
    t.user,
    t.port,
    t.identityFile,
    t.knownHostsFile,
    t.prefix,
    t.connection,
    ...(t.jump ? [t.jump] : []),
  ])

  return `${t.controlDir}/${sha256(who).slice(0, 12)}`
}

/**
 * Unlike ProxyJump, this passes the key, the trusted host keys and the ban on prompts to the last
 * jump host.
 */
const proxyCommand = (
  { identityFile, knownHostsFile, configFile }: SshTarget,
  jump: string,
  seconds: number,
): string => {
  const hops = jump.split(',')
  const last = hops.pop()
  const options = [
    'BatchMode=yes',
    'StrictHostKeyChecking=yes',
    `ConnectTimeout=${seconds}`,
    'LogLevel=ERROR',
    ...(hops.length > 0 ? [`ProxyJump=${hops.join(',')}`] : []),
    ...(knownHostsFile
      ? [`UserKnownHostsFile=${knownHostsFile}`, 'GlobalKnownHostsFile=/dev/null']
      : []),
    ...(identityFile ? [`IdentityFile=${identityFile}`] : []),
  ]

  const words = pasteable([
    'ssh',
    ...(configFile ? ['-F', configFile] : []),
    ...options.flatMap((option) => ['-o', option]),
  ])

  return `ProxyCommand=${words.replaceAll('%', '%%')} -W '[%h]:%p' ${pasteable([`ssh://${last}`])}`
}

/**
 * The ssh command line up to the host. Unknown host keys are rejected, and ssh never prompts for a
 * password.
 */
export const sshArgv = (t: SshTarget, extra: readonly string[] = []): [string, ...string[]] => {
  const seconds = Math.max(1, Math.ceil((t.connectTimeoutMs ?? 10_000) / 1000))
  const options = [
    'BatchMode=yes',
    'StrictHostKeyChecking=yes',
    `ConnectTimeout=${seconds}`,
    'ServerAliveInterval=5',
    'ServerAliveCountMax=3',
    'ControlMaster=auto',
    `ControlPersist=${t.persistSeconds ?? 120}`,
    `ControlPath=${controlPathOf(t)}`,
    'LogLevel=ERROR',
    // For the user's own sessions: another command would replace quorate's, and a local port can be
    // in use.
    'RemoteCommand=none',
    'ClearAllForwardings=yes',
    ...(t.options ?? []),
    ...(t.knownHostsFile
      ? [`UserKnownHostsFile=${t.knownHostsFile}`, 'GlobalKnownHostsFile=/dev/null']
      : []),
    ...(t.identityFile ? [`IdentityFile=${t.identityFile}`, 'IdentitiesOnly=yes'] : []),
    ...(t.jump ? [proxyCommand(t, t.jump, seconds)] : []),
  ]

  const port = t.port === undefined ? [] : ['-p', String(t.port)]
  const user = t.user === undefined ? [] : ['-l', t.user]
  const config = t.configFile ? ['-F', t.configFile] : []

  const argv = [
    'ssh',
    ...config,
    '-T',
    ...extra,
    ...options.flatMap((o) => ['-o', o]),
    ...port,
    ...user,
    t.address,
  ]

  const [first = 'ssh', ...rest] = [...(t.prefix ?? []), ...argv]
  return [first, ...rest]
}
