import { Logins, type SshRoute } from '../../../src/discover/logins.js'
import { problemError } from '../../../src/model/problem.js'
import { FakeMachine } from '../../support/fake-machine.js'

export interface FakeLoginHost {
  name: string
  addresses: string[]
  /** Command lines; each is the main process of a service that is named after its binary. */
  runs?: string[]
  files?: Record<string, string>
  neighbours?: Record<string, string>
  isDown?: boolean
}

const base64 = (text: string) => Buffer.from(text).toString('base64')

const renderFacts = ({ name, addresses, runs = [], neighbours = {} }: FakeLoginHost) =>
  [
    `hostname\t${name}`,
    ...addresses.map((address) => `address\t2: eth0    inet ${address}/24 scope global eth0`),
    ...Object.entries(neighbours).map(
      ([address, macAddress]) => `neighbour\t${address} dev eth0 lladdr ${macAddress} REACHABLE`,
    ),
    ...runs.flatMap((line, i) => {
      const argv = line.split(' ')
      const [binary] = argv
      const service = binary === 'pacemakerd' ? 'pacemaker' : binary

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
        binary.slice(0, 15),
        'host',
        cgroup,
        binary,
        '/',
        base64(argv.join('\0')),
        '',
      ]

      return [process.join('\t'), ...unit.map((property) => `unit\t${property}`)]
    }),
  ].join('\n')

const renderFileResponses = ({ files = {} }: FakeLoginHost, script: string) =>
  (/^questions='([^']*)'/m.exec(script)?.[1] ?? '')
    .split('\n')
    .flatMap((line, i) => {
      const [kind, path] = line.split('\t')
      return kind === 'text' && path in files ? [`${i + 1}\t${path}\t${base64(files[path])}`] : []
    })
    .join('\n')

/**
 * Logins to in-memory hosts. Only `trusted` names and addresses have a known host key. Nothing
 * connects: no port is open.
 */
export class FakeLogins extends Logins {
  /** The addresses at which a login was tried. */
  readonly tried = new Set<string>()
  readonly scripts: string[] = []

  constructor(
    private readonly hosts: FakeLoginHost[],
    private readonly trusted = hosts.map(({ addresses }) => addresses[0]),
  ) {
    super('/dev/null')
  }

  override machine(route: SshRoute) {
    const realMachine = super.machine(route)
    const { address, hostName = address } = route
    const host = this.hosts.find(({ addresses }) => addresses.includes(address))
    const data = { address, user: 'root', port: 22, said: 'No route to host' }

    const fakeMachine = new FakeMachine(address, address, (script) => {
      this.tried.add(address)
      this.scripts.push(script)
      if (!host || host.isDown) throw problemError('ssh-connection-failed', data)
      if (!this.trusted.includes(hostName)) throw problemError('host-key-unknown', data)

      return {
        stdout: script.includes('facts.sh') ? renderFacts(host) : renderFileResponses(host, script),
      }
    })

    return Object.assign(fakeMachine, {
      argv: (extra: string[]) => realMachine.argv(extra),
      login: async () => ({ isBehindProxy: true }),
      forward: () => Promise.reject(new Error('ECONNREFUSED')),
    })
  }
}
