import { Logins, type SshRoute } from '../../src/discover/logins.js'
import { FakeMachine } from '../../src/machine/fake.js'
import { problemError } from '../../src/model/problem.js'

export interface Host {
  name: string
  addresses: string[]
  /** Command lines; each is the main process of a service with the name of its program. */
  runs?: string[]
  files?: Record<string, string>
  neighbours?: Record<string, string>
  isDown?: boolean
}

const base64 = (text: string) => Buffer.from(text).toString('base64')

const factsOf = ({ name, addresses, runs = [], neighbours = {} }: Host) =>
  [
    `hostname\t${name}`,
    ...addresses.map((address) => `address\t2: eth0    inet ${address}/24 scope global eth0`),
    ...Object.entries(neighbours).map(
      ([address, hardware]) => `neighbour\t${address} dev eth0 lladdr ${hardware} REACHABLE`,
    ),
    ...runs.flatMap((line, i) => {
      const argv = line.split(' ')
      const [program] = argv
      const service = program === 'pacemakerd' ? 'pacemaker' : program

      const unit = [
        `Id=${service}.service`,
        'LoadState=loaded',
        'ActiveState=active',
        'UnitFileState=enabled',
        `MainPID=${i + 2}`,
        '',
      ]

      const cgroup = `0::/system.slice/${service}.service`
      const process = [
        'process',
        i + 2,
        program.slice(0, 15),
        'host',
        cgroup,
        program,
        '/',
        base64(argv.join('\0')),
        '',
      ]

      return [process.join('\t'), ...unit.map((one) => `unit\t${one}`)]
    }),
  ].join('\n')

const answersOf = ({ files = {} }: Host, script: string) =>
  (/^questions='([^']*)'/m.exec(script)?.[1] ?? '')
    .split('\n')
    .flatMap((line, i) => {
      const [kind, path] = line.split('\t')
      return kind === 'text' && path in files ? [`${i + 1}\t${path}\t${base64(files[path])}`] : []
    })
    .join('\n')

/**
 * Hosts in memory. Only `trusted` names and addresses have a known host key. Nothing connects: no
 * port is open.
 */
export class World extends Logins {
  /** The addresses at which a login was tried. */
  readonly tried = new Set<string>()
  readonly scripts: string[] = []

  constructor(
    private readonly hosts: Host[],
    private readonly trusted = hosts.map(({ addresses }) => addresses[0]),
  ) {
    super('/dev/null')
  }

  override machine(way: SshRoute) {
    const real = super.machine(way)
    const { address, hostName = address } = way
    const host = this.hosts.find(({ addresses }) => addresses.includes(address))
    const data = { address, user: 'root', port: 22, said: 'No route to host' }

    const fake = new FakeMachine(address, address, (script) => {
      this.tried.add(address)
      this.scripts.push(script)
      if (!host || host.isDown) throw problemError('ssh-connection-failed', data)
      if (!this.trusted.includes(hostName)) throw problemError('host-key-unknown', data)

      return { stdout: script.includes('facts.sh') ? factsOf(host) : answersOf(host, script) }
    })

    return Object.assign(fake, {
      argv: (extra: string[]) => real.argv(extra),
      login: async () => ({ isBehindProxy: true }),
      forward: () => Promise.reject(new Error('ECONNREFUSED')),
    })
  }
}
