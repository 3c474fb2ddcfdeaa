import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { openSession } from '../../../src/operate/access/session.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { fakeFleet } from '../../support/fake-machine.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-slow-host-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))

it('renders the files of a host only after its response, and uses its network interface', async () => {
  const cluster = defaultCluster()

  const renderLinks = (address: string) =>
    JSON.stringify([
      { ifname: 'ens7', addr_info: [{ family: 'inet', local: address, prefixlen: 22 }] },
    ])

  let isResponding = false
  const fleet = fakeFleet(cluster.machines, (_, { address }) =>
    isResponding
      ? { stdout: `clock ${Date.now()}000000\nip ${renderLinks(address)}\n` }
      : { exit: 255, stderr: 'no answer within 10000 ms' },
  )

  const state = getStateDir(cluster.name, 'hosts', root)
  const session = await openSession(
    { cluster, fleet: { ...fleet, isLab: false }, state },
    { emit: () => {}, bundleDigest: '', readOnly: false },
  )

  await expect(session.ctx.desired('lb-1')).rejects.toMatchObject({
    problem: { code: 'Q4012', data: { reason: 'no answer within 10000 ms' } },
  })

  isResponding = true
  const keepalived = (await session.ctx.desired('lb-1'))?.find(
    ({ path }) => path === '/etc/keepalived/keepalived.conf',
  )

  expect(keepalived?.content).toContain('interface ens7')
  expect(keepalived?.content).toContain('10.99.0.10/32 dev ens7')

  await session.close()
})
