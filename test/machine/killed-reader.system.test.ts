import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { renderAddressWatchScript } from '../../src/drill/probes/samplers/owner-script.js'
import { formatShellCommand } from '../../src/machine/process.js'
import { buildRemoteCommand } from '../../src/machine/remote-command.js'
import { SshMachine } from '../../src/machine/ssh.js'
import { guestFile } from '../../src/package.js'
import { noSshd, type Sshd, startSshd } from './support/sshd.js'

const renderListener = (path: string, ...args: string[]): string =>
  `exec ${formatShellCommand(['perl', '-e', guestFile(path), 'listen', ...args])}`

describe.skipIf(noSshd())('a script that reports until quorate stops it', () => {
  let sshd: Sshd
  let machine: SshMachine

  beforeAll(async () => {
    sshd = await startSshd()
    machine = new SshMachine(sshd.target)
    await machine.exec(['true'])
  })
  afterAll(async () => {
    await machine.close()
    await sshd.stop()
  })

  it.each([
    ['a sampler', renderAddressWatchScript('127.0.0.1')],
    ['the listener for connections', renderListener('preflight/connections.pl')],
    ['the listener for packets', renderListener('preflight/packets.pl', '127.0.0.1', 'token')],
  ])('ends with its ssh when quorate is killed: %s', { timeout: 50_000 }, async (_, script) => {
    // The deadline, and the listeners' own limit of 60 s, come after that of the test.
    const { line } = buildRemoteCommand(['sh', '-c', script], 'root', 60_000)
    const [command, ...args] = machine.argv()
    const ssh = spawn(command, [...args, line])
    const exited = once(ssh, 'exit')

    const [firstOutput] = await once(ssh.stderr, 'data')
    expect(String(firstOutput)).toMatch(/^(hello|listening)/)

    // The kernel does the same with the pipes of a killed process.
    for (const pipe of [ssh.stdin, ssh.stdout, ssh.stderr]) pipe.destroy()
    await exited
  })
})
