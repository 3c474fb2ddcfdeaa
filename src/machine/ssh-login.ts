import { spawnSync } from 'node:child_process'
import { userInfo } from 'node:os'
import { runProcess } from './process.js'
import { buildSshArgv, type SshTarget } from './ssh-target.js'

/** The settings that ssh uses for a machine, including ssh_config. */
export interface SshLogin {
  name: string
  address: string
  user: string
  port: number
  /**
   * Whether the machine is reachable only through another host (ProxyJump, ProxyCommand) or at
   * another address. Then direct connections to its other ports do not work.
   */
  isBehindProxy: boolean
  /** The jump hosts that were given to quorate. */
  jump?: string
}

export const findSshSetting = (output: string, key: string): string | undefined =>
  new RegExp(`^${key} (.+)$`, 'm').exec(output)?.[1]

/**
 * Runs `ssh -G`, which evaluates ssh_config without a connection. Lab machines do not use
 * ssh_config.
 */
export const resolveSshLogin = async (target: SshTarget): Promise<SshLogin> => {
  const { name, address, user = userInfo().username, port = 22, jump } = target
  const declaredLogin = {
    name,
    address,
    user,
    port,
    isBehindProxy: jump !== undefined,
    ...(jump ? { jump } : {}),
  }

  if (target.configFile === 'none') return declaredLogin

  const { exit, stdout } = await runProcess(buildSshArgv({ ...target, prefix: [] }, ['-G']), {
    timeoutMs: 10_000,
    allowFailure: true,
  })

  // If ssh rejects its configuration, the first command reports the error.
  if (exit !== 0) return declaredLogin

  const getSetting = (key: string): string | undefined => findSshSetting(stdout, key)
  const usesOtherAddress =
    target.nodeAddress !== undefined && getSetting('hostname') !== target.nodeAddress
  const isSet = (key: string): boolean => (getSetting(key) ?? 'none') !== 'none'

  return {
    ...declaredLogin,
    user: getSetting('user') ?? user,
    port: Number(getSetting('port') ?? port),
    isBehindProxy: isSet('proxyjump') || isSet('proxycommand') || usesOtherAddress,
  }
}

/**
 * Options with which ssh connects to the recorded address of a host name. The settings of
 * ssh_config for the name still apply, and so does its entry in known_hosts, which contains a port
 * other than 22 (sshd(8), SSH_KNOWN_HOSTS FILE FORMAT).
 */
export const buildPinnedAddressOptions = (target: SshTarget): string[] => {
  if (target.resolved === undefined) return []

  const [command, ...args] = buildSshArgv({ ...target, prefix: [] }, ['-G'])
  // If ssh rejects its configuration, the first command reports the error.
  const output = spawnSync(command, args, { encoding: 'utf8', timeout: 10_000 }).stdout ?? ''
  const host = findSshSetting(output, 'hostname') ?? target.address
  const port = findSshSetting(output, 'port') ?? '22'
  const alias =
    findSshSetting(output, 'hostkeyalias') ?? (port === '22' ? host : `[${host}]:${port}`)

  return ['-o', `HostName=${target.resolved}`, '-o', `HostKeyAlias=${alias}`]
}
