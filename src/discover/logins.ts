import { randomUUID } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { rmdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { discardError, fallBackTo } from '../base/trace.js'
import { controlDirOf } from '../machine/control-dir.js'
import { runProcess } from '../machine/process.js'
import type { SshMachine } from '../machine/ssh.js'
import { connectionError, sshFailed } from '../machine/ssh-errors.js'
import { sshMachineOf } from '../machine/ssh-fleet.js'
import { settingIn } from '../machine/ssh-login.js'
import type { MachineSpec, SshAccess } from '../model/cluster.js'
import { jumpPattern, parseLogin } from '../model/login.js'
import { problemError } from '../model/problem.js'

/** One way to log in. */
export type Way = Pick<MachineSpec, 'address' | 'hostName' | 'ssh'>

/** The flags that apply to all hosts. */
export type CommonLogin = Pick<SshAccess, 'identityFile' | 'knownHostsFile' | 'jump'>

/** Throws invalid-usage. */
export const wayToNamed = (
  host: string,
  { identityFile, knownHostsFile, jump }: CommonLogin,
  command: string,
): Way => {
  const invalid = (text: string) =>
    problemError('invalid-usage', {
      command,
      what: `"${text}" is no host`,
      remedy: 'write HOST or USER@HOST, with :PORT if it is not 22',
    })

  const named = parseLogin(host)
  if (!named) throw invalid(host)
  if (jump !== undefined && !jumpPattern.test(jump)) throw invalid(jump)

  const { address, ...login } = named
  const files = {
    ...(identityFile ? { identityFile: resolve(identityFile) } : {}),
    ...(knownHostsFile ? { knownHostsFile: resolve(knownHostsFile) } : {}),
  }

  return { address, ssh: { ...login, ...files, ...(jump ? { jump } : {}) } }
}

export const destinationOf = ({ address, hostName, ssh }: Way): string =>
  ssh?.address ?? hostName ?? address

type Settings = (key: string) => string | undefined

/** The logins of one survey. Always close it. */
export class Logins {
  readonly #controlDir = controlDirOf(randomUUID())
  readonly #open = new Map<string, SshMachine>()

  /** `configFile` replaces the user's ssh_config. */
  constructor(private readonly configFile?: string) {}

  /** Ways to the same destination share a connection. */
  machine(way: Way): SshMachine {
    const key = JSON.stringify(way)
    const target = {
      controlDir: this.#controlDir,
      ...(this.configFile ? { configFile: this.configFile } : {}),
    }
    const machine =
      this.#open.get(key) ?? sshMachineOf({ ...way, name: destinationOf(way), roles: [] }, target)

    this.#open.set(key, machine)
    return machine
  }

  /** What ssh_config says about a destination. */
  async #settings(address: string): Promise<Settings> {
    const { stdout } = await runProcess(this.machine({ address }).argv(['-G']), {
      allowFailure: true,
      timeoutMs: 10_000,
    })

    return (key) => settingIn(stdout, key)
  }

  /** The host name or address to which ssh really connects. */
  async hostOf(destination: string): Promise<string> {
    return (await this.#settings(destination))('hostname') ?? destination
  }

  /**
   * The ways to a machine that was found: an alias of ssh_config with its name, its address, and
   * its address with the host key of each of its names. It gets the login of `first`, also what
   * ssh_config says only about that one.
   */
  async waysTo(
    address: string,
    names: readonly string[],
    first: Way,
    sshPorts: readonly number[],
  ): Promise<Way[]> {
    const valid = names.filter((name) => parseLogin(name)?.address === name && name !== address)
    const [theirs, own] = await Promise.all([
      this.#settings(destinationOf(first)),
      this.#settings(address),
    ])
    const { address: _, port: givenPort, ...given } = first.ssh ?? {}

    // Any address that ssh_config does not mention has these settings.
    const plain = await this.#settings('0.0.0.0')
    const inherited = (key: string): string | undefined =>
      own(key) === plain(key) && theirs(key) !== own(key) ? theirs(key) : undefined

    const [user, identityFile, knownHostsFile, jump] = [
      'user',
      'identityfile',
      'userknownhostsfile',
      'proxyjump',
    ].map(inherited)

    // Another port may be that of a gateway, which forwards it to one host only.
    const port = givenPort ?? Number(inherited('port'))
    const ssh = {
      ...(user ? { user } : {}),
      ...(identityFile
        ? { identityFile: identityFile.replace(/^~(?=\/)/, process.env.HOME ?? '~') }
        : {}),
      ...(knownHostsFile ? { knownHostsFile } : {}),
      ...(jump && jumpPattern.test(jump) ? { jump } : {}),
      ...(sshPorts.includes(port) ? { port } : {}),
      ...given,
    }

    const hosts = await Promise.all(valid.map((name) => this.hostOf(name)))
    const { user: __, jump: ___, ...files } = given
    const aliases = valid.filter((name, i) => hosts[i] !== name.toLowerCase())
    const named = valid.filter((name) => !aliases.includes(name))

    return [
      ...aliases.map((alias) => ({ address, ssh: { ...files, address: alias } })),
      { address, ssh },
      ...named.map((hostName) => ({ address, hostName, ssh })),
    ]
  }

  /**
   * The lasting way to a host with this address of its own. A virtual IP moves, so it only selects
   * the host key.
   */
  async settle(way: Way, address: string, virtual: readonly string[]): Promise<Way> {
    const destination = destinationOf(way)
    const { address: _, ...ssh } = way.ssh ?? {}
    if (destination === address) return { address, ssh }
    if (way.hostName && way.address === address) return way

    const host = await this.hostOf(destination)
    const direct = !(await this.machine({ address: destination, ssh }).login()).isBehindProxy
    const resolved = direct
      ? await lookup(host, 4).then(
          (found) => found.address,
          (error: unknown) => {
            discardError(error)
            return host
          },
        )
      : host

    const isItsName = host === destination && resolved === address
    if (isItsName || virtual.includes(host) || virtual.includes(resolved)) {
      return { address, hostName: destination, ssh }
    }

    return { address, ssh: { ...ssh, address: destination } }
  }

  /**
   * Throws the problem of the first jump host. For a shared connection, ssh discards what its proxy
   * prints.
   */
  async requireJumpHost({
    ssh: { jump = '', identityFile, knownHostsFile } = {},
  }: Way): Promise<void> {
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

    // A jump host may refuse commands.
    if (exit === sshFailed && /host key|denied|^ssh: /im.test(stderr)) {
      throw connectionError(await machine.login(), stderr, 'true', false)
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open.values()].map((machine) => machine.close()))
    await rmdir(this.#controlDir).catch(fallBackTo(undefined))
  }
}
