import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Logins } from '../../src/discover/logins.js'
import { noSshd, type Sshd, startSshd } from '../machine/support/sshd.js'

describe.skipIf(noSshd())('logins', () => {
  let sshd: Sshd
  let logins: Logins

  const routeWithSelfAsJumpHost = ({ port, identityFile, knownHostsFile } = sshd.target) => ({
    address: '127.0.0.1',
    ssh: { port, identityFile, knownHostsFile, jump: `root@127.0.0.1:${port}` },
  })

  beforeAll(async () => {
    sshd = await startSshd()
    const config = join(sshd.dir, 'ssh_config')
    writeFileSync(
      config,
      'Host prod\n HostName 192.0.2.21\n User admin\n Port 2200\n ProxyJump gate\nHost cp-2\n HostName 192.0.2.122\n',
    )
    logins = new Logins(config)
  })

  afterAll(async () => {
    await logins?.close()
    await sshd?.stop()
  })

  it('reach a host through a jump host, with the given key and host keys', async () => {
    const machine = logins.machine(routeWithSelfAsJumpHost())

    expect((await machine.sh('id -u')).stdout).toBe('0\n')
    expect((await machine.login()).isBehindProxy).toBe(true)
    await logins.requireJumpHost(routeWithSelfAsJumpHost())
  })

  it('name the unknown key of a jump host', async () => {
    await expect(
      logins.requireJumpHost(routeWithSelfAsJumpHost(sshd.withUnknownHostKey())),
    ).rejects.toMatchObject({ problem: { code: 'Q3007' } })
  })

  it('reuse the settings of the first host for a machine that ssh_config does not know', async () => {
    const ssh = { user: 'admin', jump: 'gate' }
    const address = '192.0.2.23'

    expect(await logins.listRoutes(address, ['cp-3'], { address: 'prod' }, [22])).toEqual([
      { address, ssh },
      { address, hostName: 'cp-3', ssh },
    ])
    expect((await logins.listRoutes(address, [], { address: 'prod' }, [2200]))[0].ssh.port).toBe(
      2200,
    )
  })

  it('prefer an alias with the name of the node', async () => {
    expect((await logins.listRoutes('192.0.2.22', ['cp-2'], { address: 'prod' }, []))[0]).toEqual({
      address: '192.0.2.22',
      ssh: { address: 'cp-2' },
    })
  })
})
