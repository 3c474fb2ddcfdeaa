import { chmod } from 'node:fs/promises'
import { dirname } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { SshMachine } from '../../src/machine/ssh.js'
import { getControlPath } from '../../src/machine/ssh-target.js'
import { catchProblemError } from './support/contract.js'
import { fakeMaster } from './support/fake-master.js'
import {
  cleanUpAfterEachTest,
  connectionCleanups,
  socketPath,
} from './support/shared-connection-fixture.js'

cleanUpAfterEachTest()

describe('a machine whose connection is shared', () => {
  it('uses its master, but not in a directory where other users can create a socket', async () => {
    const controlDir = dirname(await socketPath())
    const target = { name: 'm', address: '127.0.0.1', user: 'root', port: 1, controlDir }
    const master = await fakeMaster(getControlPath(target))
    connectionCleanups.push(async () => void master.close())

    const machine = new SshMachine({ ...target, keepConnection: true })
    connectionCleanups.push(() => machine.close())
    expect((await machine.sh('echo here')).stdout).toBe('here\n')

    let connectionCount = 0
    master.on('connection', () => connectionCount++)
    await chmod(controlDir, 0o755)
    for (const other of [machine, new SshMachine(target)]) {
      expect((await catchProblemError(other.sh('true'))).problem).toMatchObject({
        code: 'Q3013',
        data: { dir: controlDir },
      })
    }
    expect(connectionCount).toBe(0)
  })

  it('returns only the output of the command, in English, whatever its login shell prints and uses', async () => {
    const controlDir = dirname(await socketPath())
    const target = { name: 'm', address: '127.0.0.1', user: 'root', port: 1, controlDir }
    vi.stubEnv('LC_ALL', 'de_DE.UTF-8')

    const master = await fakeMaster(getControlPath(target), {
      greeting: 'Welcome to m\nLast login: today',
    })
    connectionCleanups.push(async () => void master.close())

    const machine = new SshMachine({ ...target, keepConnection: true })
    connectionCleanups.push(() => machine.close())
    expect((await machine.exec(['echo', 'here'])).stdout).toBe('here\n')
    expect((await machine.sh('echo $LC_ALL')).stdout).toBe('C\n')
    expect(await machine.read('/proc/sys/kernel/ostype')).toBe('Linux\n')
    expect((await machine.exec(['true'])).stdout).toBe('')

    vi.unstubAllEnvs()
  })
})
