import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import { quickFaults } from '../../../src/drill/faults/table.js'
import { packageFile } from '../../../src/package.js'
import { freePort } from '../../image/support/registry.js'
import { expectFaultsVerified } from '../../support/drill/verified-faults.js'
import { quorate } from '../../support/lab/quorate.js'
import { clusterInUse, probes } from '../../support/shop/shop.js'

const name = 't-in-use'
const inUse = clusterInUse(name)
const { file, state, cwd, write, ok, run, kubectl, settled, down } = inUse
const { up, image, shop, helm, product, sql, acknowledgedRows, lostRows, expectWorking } = inUse

const longTimeout = { limitMs: 900_000 }

const getNodeAddress = (node) =>
  shop('get', 'node', node, '-o', 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}')

const listAppNodes = async (app) =>
  (await shop('get', 'pods', '-l', `app=${app}`, '-o', 'jsonpath={.items[*].spec.nodeName}'))
    .split(' ')
    .sort()

const listKinds = (causes) => causes.map(({ kind }) => kind)

/** Status 4 is allowed, because the length of an outage depends on the load of this computer. */
const drill = async (...selection) => {
  const { exit, out, err } = await run(
    ['drill', file, ...selection, '--probe', probes.web, '--probe', probes.db, '-o', 'json'],
    longTimeout,
  )

  expect([0, 4], err).toContain(exit)

  return JSON.parse(out)
}

beforeAll(up)

describe('a cluster with an application', () => {
  it('serves it from a registry, passes its checks, and needs no change', async () => {
    await expectWorking()
    expect([await listAppNodes('web'), await listAppNodes('db')]).toEqual([['w-1', 'w-2'], ['w-3']])
    await ok(['check', file])
    await settled(file)
  })

  it('runs the example of the tutorial, and forwards a port of this computer to it', async () => {
    const example = write(
      'web',
      readFileSync(packageFile('examples/application/web.yaml'), 'utf8').replace(
        'nginx:stable',
        image('nginx'),
      ),
    )

    await kubectl(file, 'apply', '-f', example)
    await kubectl(file, 'rollout', 'status', 'deployment/web', '--timeout=180s')

    const port = await freePort()
    const fetchPage = async () => (await fetch(`http://127.0.0.1:${port}`)).text()
    const forward = quorate(
      ['kubectl', '--file', file, 'port-forward', 'service/web', `${port}:80`],
      { state, cwd },
    )

    try {
      expect(await vi.waitFor(fetchPage, { timeout: 60_000, interval: 500 })).toContain(
        'Welcome to nginx!',
      )
    } finally {
      process.kill(forward.pid, 'SIGTERM')
      await forward.ended
    }

    await expect(fetchPage()).rejects.toThrow()

    await kubectl(file, 'delete', '-f', example)
  })

  it('would show a lost row', async () => {
    const [id] = await acknowledgedRows()
    await sql(`delete from orders where id = '${id}'`)
    expect(await lostRows()).toEqual([id])
    await sql(`insert into orders values ('${id}')`)
  })

  it('survives the quick drill, which loses a replica of each application', async () => {
    const report = await drill('--quick')
    expectFaultsVerified(report, [
      ...quickFaults.filter((id) => !['no-fault', 'quorum-lost', 'pacemaker-stop'].includes(id)),
      'worker-power',
      'worker-power',
    ])

    const [web, db] = report.applications
    expect(web, web.says).toMatchObject({ service: 'shop/web', verdict: 'pass', weaknesses: [] })
    expect(db, db.says).toMatchObject({ service: 'shop/db', says: 'failed in worker-power' })
    expect(listKinds(db.weaknesses)).toEqual(['one-replica', 'local-volume'])
    await expectWorking()
  })

  it('reports why the database fails when zone c loses power, and loses no row', async () => {
    const report = await drill('--only', 'zone-power', '--zone', 'c')
    expectFaultsVerified(report, ['zone-power'])

    const [web, db] = report.faults.find(({ id }) => id === 'zone-power').applications
    expect(web.verdict, web.says).toBe('pass')
    expect(report.applications[0]).toMatchObject({ verdict: 'not-evaluated', notHit: {} })
    expect([db.verdict, listKinds(db.causes)], db.says).toEqual([
      'fail',
      ['one-replica', 'local-volume'],
    ])
    await expectWorking()
  })

  it('reboots the tainted worker only if the pause of the database is accepted', async () => {
    const reboot = ['machine', 'reboot', 'w-3', file, '--probe', probes.web, '-o', 'json']
    const refused = await run(reboot)
    expect([refused.exit, refused.err]).toEqual([1, expect.stringContaining('StatefulSet shop/db')])

    const { clients } = JSON.parse((await ok([...reboot, '--accept-loss'], longTimeout)).out)
    expect(
      clients.find((client) => client.name === new URL(probes.web).href)?.requests,
    ).toBeGreaterThan(0)
    await expectWorking()
  })

  it('refuses to replace the worker that has the local volume', async () => {
    const refused = await run(['machine', 'replace', 'w-3', file, '--address', '10.99.0.39'])
    expect([refused.exit, refused.err]).toEqual([1, expect.stringContaining('data-db-0')])
    expect(await getNodeAddress('w-3')).toBe('10.99.0.33')
  })

  it('replaces another worker, and the new one runs the application', async () => {
    await ok(['machine', 'replace', 'w-2', file, '--address', '10.99.0.34'], longTimeout)
    expect(await getNodeAddress('w-2')).toBe('10.99.0.34')

    await shop('rollout', 'restart', 'deployment/web')
    await shop('rollout', 'status', 'deployment/web', '--timeout=180s')
    expect(await listAppNodes('web')).toContain('w-2')
    await expectWorking()
  })

  it('replaces a control plane', async () => {
    await ok(['machine', 'replace', 'cp-2', file, '--address', '10.99.0.24'], longTimeout)
    expect(await getNodeAddress('cp-2')).toBe('10.99.0.24')
    await expectWorking()
  })

  it('restores a backup of its objects, and keeps the rows that were written after it', async () => {
    const backup = JSON.parse((await ok(['backup', 'create', file, '--to', cwd, '-o', 'json'])).out)
    await shop('delete', 'product', 'tea')
    await shop(...product('cake', 5))
    await ok(['restore', join(cwd, backup.name), file, '--yes', name], longTimeout)

    expect(await shop('get', 'products', '-o', 'jsonpath={.items[*].metadata.name}')).toBe('tea')
    expect(JSON.parse(await helm('status', 'shop', '-o', 'json')).info.status).toBe('deployed')
    await expectWorking()
  })

  it('needs no change after all that, and is removed without a trace', async () => {
    await settled(file)
    await down(name)
  })
})
