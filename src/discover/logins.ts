// Works out how to reach discovered machines over SSH, from the user's flags and ssh_config, and
// keeps the connections.

import { randomUUID } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { rmdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { discardError, fallBackTo } from '../base/trace.js'
import { getControlDir } from '../machine/control-dir.js'
import { runProcess } from '../machine/process.js'
import type { SshMachine } from '../machine/ssh.js'
import { sshFailureStatus, toSshConnectionError } from '../machine/ssh-errors.js'
import { createSshMachine } from '../machine/ssh-fleet.js'
import { findSshSetting } from '../machine/ssh-login.js'
import type { MachineSpec, SshAccess } from '../model/cluster.js'
import { jumpPattern, parseLogin } from '../model/login.js'
import { problemError } from '../model/problem.js'

/** An address and the SSH options with which to reach a host. */
export type SshRoute = Pick<MachineSpec, 'address' | 'hostName' | 'ssh'>

/** The flags that apply to all hosts. */
export type CommonLogin = Pick<SshAccess, 'identityFile' | 'knownHostsFile' | 'jump'>

/** Parses a host from the command line. Throws invalid-usage. */
export const parseSshRoute = (
  host: string,
  { identityFile, knownHostsFile, jump }: CommonLogin,
  command: string,
): SshRoute => {
  const createUsageError = (text: string) =>
    problemError('invalid-usage', {
      command,
      what: `"${text}" is not a host`,
      remedy: 'write HOST or USER@HOST, with :PORT if it is not 22',
    })

  const parsedHost = parseLogin(host)
  if (!parsedHost) throw createUsageError(host)
  if (jump !== undefined && !jumpPattern.test(jump)) throw createUsageError(jump)

  const { address, ...login } = parsedHost
  const files = {
    ...(identityFile ? { identityFile: resolve(identityFile) } : {}),
    ...(knownHostsFile ? { knownHostsFile: resolve(knownHostsFile) } : {}),
  }

  return { address, ssh: { ...login, ...files, ...(jump ? { jump } : {}) } }
}

export const getSshDestination = ({ address, hostName, ssh }: SshRoute): string =>
  ssh?.address ?? hostName ?? address

type SshSettings = (key: string) => string | undefined

/** The SSH connections of one discovery run. The caller must close it. */
export class Logins {
  readonly #controlDir = getControlDir(randomUUID())
  readonly #open = new Map<string, SshMachine>()

  /** `configFile` replaces the user's ssh_config. */
  constructor(private readonly configFile?: string) {}

  /** Equal routes share a connection. */
  machine(route: SshRoute): SshMachine {
    const key = JSON.stringify(route)
    const target = {
      controlDir: this.#controlDir,
      ...(this.configFile ? { configFile: this.configFile } : {}),
    }
    const machine =
      this.#open.get(key) ??
      createSshMachine({ ...route, name: getSshDestination(route), roles: [] }, target)

    this.#open.set(key, machine)
    return machine
  }

  /** What ssh_config says about a destination. */
  async #settings(address: string): Promise<SshSettings> {
    const { stdout } = await runProcess(this.machine({ address }).argv(['-G']), {
      allowFailure: true,
      timeoutMs: 10_000,
    })

    return (key) => findSshSetting(stdout, key)
  }

  /** The host name or address to which ssh really connects. */
  async resolveHost(destination: string): Promise<string> {
    return (await this.#settings(destination))('hostname') ?? destination
  }

  /**
   * Lists the routes to try for a discovered machine: ssh_config aliases with its name, its
   * address, and its address with the host key of each of its names. They inherit the login of
   * `firstRoute`, including what ssh_config sets only for that host.
   */
  async listRoutes(
    address: string,
    names: readonly string[],
    firstRoute: SshRoute,
    sshPorts: readonly number[],
  ): Promise<SshRoute[]> {
    const validNames = names.filter(
      (name) => parseLogin(name)?.address === name && name !== address,
    )
    const [firstHostSetting, targetSetting] = await Promise.all([
      this.#settings(getSshDestination(firstRoute)),
      this.#settings(address),
    ])
    const { address: _, port: explicitPort, ...explicitAccess } = firstRoute.ssh ?? {}

    // Any address that ssh_config does not mention has these settings.
    const defaultSetting = await this.#settings('0.0.0.0')
    const getInheritedSetting = (key: string): string | undefined =>
      targetSetting(key) === defaultSetting(key) && firstHostSetting(key) !== targetSetting(key)
        ? firstHostSetting(key)
        : undefined

    const user = getInheritedSetting('user')
    const identityFile = getInheritedSetting('identityfile')
    const knownHostsFile = getInheritedSetting('userknownhostsfile')
    const jump = getInheritedSetting('proxyjump')

    // Inherit the port only if the first host itself listens on it. Otherwise it may be a gateway's
    // port, which is forwarded to that host alone.
    const port = explicitPort ?? Number(getInheritedSetting('port'))
    const ssh = {
      ...(user ? { user } : {}),
      ...(identityFile
        ? { identityFile: identityFile.replace(/^~(?=\/)/, process.env.HOME ?? '~') }
        : {}),
      ...(knownHostsFile ? { knownHostsFile } : {}),
      ...(jump && jumpPattern.test(jump) ? { jump } : {}),
      ...(sshPorts.includes(port) ? { port } : {}),
      ...explicitAccess,
    }

    const resolvedHosts = await Promise.all(validNames.map((name) => this.resolveHost(name)))
    const { user: __, jump: ___, ...keyFiles } = explicitAccess
    const aliases = validNames.filter((name, i) => resolvedHosts[i] !== name.toLowerCase())
    const hostNames = validNames.filter((name) => !aliases.includes(name))

    return [
      ...aliases.map((alias) => ({ address, ssh: { ...keyFiles, address: alias } })),
      { address, ssh },
      ...hostNames.map((hostName) => ({ address, hostName, ssh })),
    ]
  }

  /**
   * Returns a route that will keep leading to the host with this permanent address. A virtual IP
   * can fail over to another host, so it is kept only as the name for the host key lookup.
   */
  async toStableRoute(
    route: SshRoute,
    address: string,
    virtualIps: readonly string[],
  ): Promise<SshRoute> {
    const destination = getSshDestination(route)
    const { address: _, ...ssh } = route.ssh ?? {}
    if (destination === address) return { address, ssh }
    if (route.hostName && route.address === address) return route

    const host = await this.resolveHost(destination)
    const isDirect = !(await this.machine({ address: destination, ssh }).login()).isBehindProxy
    const resolvedAddress = isDirect
      ? await lookup(host, 4).then(
          (record) => record.address,
          (error: unknown) => {
            discardError(error)
            return host
          },
        )
      : host

    const isHostName = host === destination && resolvedAddress === address
    if (isHostName || virtualIps.includes(host) || virtualIps.includes(resolvedAddress)) {
      return { address, hostName: destination, ssh }
    }

    return { address, ssh: { ...ssh, address: destination } }
  }

  /**
   * Throws if the first jump host cannot be reached. This needs a separate connection, because a
   * multiplexed ssh connection discards the error output of its proxy.
   */
  async requireJumpHost({
    ssh: { jump = '', identityFile, knownHostsFile } = {},
  }: SshRoute): Promise<void> {
    const hop = parseLogin(jump.split(',')[0] ?? '')
    if (!hop) return

    const { address, ...login } = hop
    const machine = this.machine({
      address,
      ssh: { ...login, ...(knownHostsFile ? { knownHostsFile } : {}) },
    })

    const argv = machine.argv([
      '-o',
      'ControlPath=none',
      ...(identityFile ? ['-i', identityFile] : []),
    ])

    const { exit, stderr } = await runProcess([...argv, 'true'], {
      allowFailure: true,
      timeoutMs: 30_000,
    })

    // A working jump host may refuse to run commands, so only connection errors count.
    if (exit === sshFailureStatus && /host key|denied|^ssh: /im.test(stderr)) {
      throw toSshConnectionError(await machine.login(), stderr, 'true', false)
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open.values()].map((machine) => machine.close()))
    await rmdir(this.#controlDir).catch(fallBackTo(undefined))
  }
}
