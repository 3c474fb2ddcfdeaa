import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { remoteScratchRunner } from '../../src/machine/remote-scratch-runner.js'
import { localScratchRunner } from '../../src/machine/scratch-runner.js'
import { SshMachine } from '../../src/machine/ssh.js'
import { useTempDirectories } from '../image/support/images.js'
import { noSshd, type Sshd, startSshd } from './support/sshd.js'

const dir = useTempDirectories()()
const binaries = { shell: '/bin/sh', perl: '/usr/bin/perl' }

const upperCase = `use IO::Socket::UNIX; $s = IO::Socket::UNIX->new(Local => 'here', Listen => 1); print STDERR "$$\\n";
while ($c = $s->accept) { print $c uc <$c> . ''; close $c }`

describe.skipIf(noSshd())('a scratch runner', () => {
  let sshd: Sshd
  let machine: SshMachine
  beforeAll(async () => {
    sshd = await startSshd('DisableForwarding yes')
    // What a login shell prints must not reach a socket.
    writeFileSync(join(sshd.dir, '.bashrc'), 'echo welcome\n')
    machine = new SshMachine(sshd.target)
  })

  afterAll(async () => {
    await machine.close()
    await sshd.stop()
  })

  const runners = {
    'this computer': () => localScratchRunner(binaries),
    'a host': () => remoteScratchRunner(machine, binaries),
  }

  it.each(Object.keys(runners))(
    'on %s runs binaries with their files, and leaves nothing',
    async (location) => {
      writeFileSync(join(dir, 'brought'), 'c', { mode: 0o600 })
      const { stdout } = await runners[location]()(async (runner) => {
        const args = [
          '-c',
          'echo "$(cat in/file)$B$(cat "$0")"; pwd; touch new',
          await runner.provideFile(join(dir, 'brought')),
        ]

        return runner.run('shell', args, { files: { 'in/file': 'a' }, env: { B: "b'" } })
      })

      const [output, directory] = stdout.split('\n')
      expect([output, existsSync(directory)]).toEqual(["ab'c", false])
    },
  )

  it.each(Object.keys(runners))(
    'on %s reaches a server, which exits when its input is closed',
    async (location) => {
      await runners[location]()(async (runner) => {
        const server = await runner.start('perl', ['-e', upperCase])
        const pid = String((await once(server.stderr, 'data'))[0]).trim()
        const socket = connect(await runner.socket('here'))
        socket.write('hello\n')

        expect(await text(socket)).toBe('HELLO\n')
        expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(
          location === 'a host' ? /^Uid:\s65533/m : /^Uid:\s0/m,
        )

        server.stdout.resume()
        server.stdin.end()
        await once(server, 'close')
        await expect.poll(() => existsSync(`/proc/${pid}/exe`)).toBe(false)
      })
    },
  )

  it('on a host is removed if the connection breaks', async () => {
    await remoteScratchRunner(
      machine,
      binaries,
    )(async (runner) => {
      const directory = (await runner.run('shell', ['-c', 'pwd'])).stdout.trim()
      await machine.disconnect()
      await expect.poll(() => existsSync(directory), { timeout: 20_000 }).toBe(false)
    })
  })
})
