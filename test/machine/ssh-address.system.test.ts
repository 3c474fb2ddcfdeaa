import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createHostDialer } from '../../src/machine/dial.js'
import { isSshRefusal } from '../../src/machine/ssh-errors.js'
import { createSshMachine } from '../../src/machine/ssh-fleet.js'
import { catchProblemError } from './support/contract.js'
import { noSshd, type Sshd, startSshd } from './support/sshd.js'

describe.skipIf(noSshd())('a machine that ssh reaches by a name', () => {
  let sshd: Sshd
  const sshdPath = (name: string): string => join(sshd.dir, name)

  const open = (spec, knownHostsFile = sshdPath('known')) => {
    const { user, identityFile, controlDir } = sshd.target
    const ssh = { user, identityFile, knownHostsFile, ...spec.ssh }
    const machine = createSshMachine(
      { name: 'w-1', roles: [], ...spec, ssh },
      { controlDir, configFile: sshdPath('ssh_config') },
    )

    onTestFinished(() => machine.close())
    return machine
  }

  beforeAll(async () => {
    sshd = await startSshd()
    // In place of DNS, HostName moves the host name to an address without a server.
    const hosts = [
      'Host gate',
      'HostName 127.0.0.1',
      'Host w-1.corp.example',
      'HostName 127.0.0.9',
      'Host *',
      `Port ${sshd.target.port}`,
    ]

    writeFileSync(sshdPath('ssh_config'), `${hosts.join('\n')}\n`)
    writeFileSync(
      sshdPath('known-by-name'),
      readFileSync(sshdPath('known'), 'utf8').replace('127.0.0.1', '127.0.0.9'),
    )
  })

  afterAll(() => sshd.stop())

  it('runs commands through an alias of ssh_config, and keeps the address of its node', async () => {
    const machine = open({ address: '127.0.0.1', ssh: { address: 'gate' } })
    expect((await machine.sh('cat; exit 1', { stdin: 'input', allowFailure: true })).stdout).toBe(
      'input',
    )
    expect(machine.address).toBe('127.0.0.1')
    expect((await machine.login()).isBehindProxy).toBe(false)
  })

  it('runs nothing on a host without the address of the node', async () => {
    const machine = open({ address: '192.0.2.77', ssh: { address: 'gate' } })
    const error = await catchProblemError(
      machine.exec(['touch', sshdPath('ran')], { allowFailure: true }),
    )
    expect(error.problem.data).toEqual({ ssh: 'gate', address: '192.0.2.77' })
    expect([isSshRefusal(error), existsSync(sshdPath('ran'))]).toEqual([true, false])
  })

  it('reaches the ports of the node through SSH if that uses another address', async () => {
    const server = createServer((socket) => socket.end('hello')).listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')

    const machine = open(
      { address: '127.0.0.1', ssh: { address: '::ffff:127.0.0.1' } },
      sshdPath('known-mapped'),
    )
    writeFileSync(
      sshdPath('known-mapped'),
      readFileSync(sshdPath('known'), 'utf8').replace('127.0.0.1', '::ffff:127.0.0.1'),
    )

    const socket = await createHostDialer([machine])('127.0.0.1', server.address().port, {
      timeoutMs: 60_000,
    })
    expect(socket.remotePort).toBeUndefined()
    expect((await socket.toArray()).join('')).toBe('hello')
  })

  it('connects to the recorded address of a host name, with the settings and the host key of that name', async () => {
    const spec = { address: '127.0.0.1', hostName: 'w-1.corp.example' }
    expect((await catchProblemError(open(spec).exec(['true']))).problem.data.address).toBe(
      'w-1.corp.example',
    )
    expect((await open(spec, sshdPath('known-by-name')).exec(['echo', 'here'])).stdout).toBe(
      'here\n',
    )
  })
})
