import { existsSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { getControlDir } from '../../src/machine/control-dir.js'
import { SshMachine } from '../../src/machine/ssh.js'
import { createSshFleet, createSshMachine, getMachineByName } from '../../src/machine/ssh-fleet.js'
import { cluster } from './support/loopback-cluster.js'

describe('a fleet over SSH', () => {
  it('finds its machines, and lists them in the error for an unknown one', () => {
    const fleet = createSshFleet(cluster)
    expect(fleet.isLab).toBe(false)
    expect(fleet.machine('b')).toMatchObject({ name: 'b', address: '127.0.0.2' })
    expect(() => fleet.machine('c')).toThrow(/Q4030: .*a, b/)
    expect(getMachineByName(cluster.machines, 'a').address).toBe('127.0.0.1')
  })

  it('logs in with the settings of the file, never with a password or an unknown host key', () => {
    const controlDir = getControlDir(cluster.name)
    const commandLine = new SshMachine({
      name: 'a',
      address: '127.0.0.1',
      user: 'admin',
      port: 2222,
      identityFile: '/keys/id',
      controlDir,
    })
      .argv()
      .join(' ')

    const [spec] = cluster.machines
    if (spec) expect(createSshMachine(spec, { controlDir }).argv().join(' ')).toBe(commandLine)
    expect(commandLine).toMatch(
      /BatchMode=yes.*StrictHostKeyChecking=yes.*ControlPersist=120.*IdentityFile=\/keys\/id.*-p 2222 -l admin 127\.0\.0\.1$/,
    )
  })

  it('shares no connection with another command for the same cluster', () => {
    const getControlPathOption = (): string | undefined =>
      (createSshFleet(cluster).machine('a') as SshMachine)
        .argv()
        .find((arg) => arg.startsWith('ControlPath='))

    expect(getControlPathOption()).toMatch(/^ControlPath=/)
    expect(getControlPathOption()).not.toBe(getControlPathOption())
  })

  it('leaves nothing behind without connections, and can be closed twice', async () => {
    const fleet = createSshFleet({ ...cluster, name: `${cluster.name}-idle` })
    await fleet.close()
    await fleet.close()
    expect(existsSync(getControlDir(`${cluster.name}-idle`))).toBe(false)
  })
})
