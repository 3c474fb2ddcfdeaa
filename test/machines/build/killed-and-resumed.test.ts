import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import type { Event } from '../../../src/model/event.js'
import { clusters, started } from '../../support/lab/clusters.js'
import { quorate } from '../../support/lab/quorate.js'
import { findLabLeftovers, hostNetwork } from '../../support/lab/traces.js'

const name = 't-killed-up'
const { state, cwd, write, ok, killedAt } = clusters(name)

// The smallest cluster with redundancy: three machines with all roles. It starts quickly and is
// interrupted often.
const file = write(
  name,
  renderInitialClusterFile({
    name,
    controlPlanes: 3,
    workers: 0,
    balancers: 0,
    zones: 3,
  }).replaceAll('[control-plane, etcd, balancer]', '[control-plane, etcd, worker, balancer]'),
)

const before = hostNetwork()

describe('a quorate process that is killed', () => {
  it.each([
    ['while machines boot', started('lab/boot')],
    ['while files are written', started('machines/configure')],
    ['while etcd gets its members', started('etcd/initialise')],
    ['while static pods are written', started('control-plane/start')],
    ['while objects are declared', started('cluster/objects')],
    ['while checks are awaited', (event: Event) => event.type === 'check.changed'],
  ] as const)('%s, leaves nothing that the next run cannot resume', async (_, matches) => {
    expect((await killedAt(['up', file], matches)).exit).toBe(137)
  })

  it('the cluster is healthy after all interruptions', async () => {
    await ok(['up', file])
    await ok(['check', file])
    expect(JSON.parse((await ok(['up', file, '-o', 'json'])).out)).toMatchObject({
      alreadyUp: true,
      changes: [],
    })
  })

  it('stops at the next safe point after Ctrl-C, and continues in the next run', async () => {
    await ok(['ssh', '--file', file, 'cp-1', 'rm /etc/haproxy/haproxy.cfg'])
    const result = await killedAt(['up', file], started('machines/configure'), 'SIGINT')
    expect(result.exit).toBe(130)
    await ok(['up', file])
  })

  it('down removes everything, even if a first one was killed', async () => {
    const first = quorate(['down', file], { state, cwd })
    setTimeout(() => process.kill(first.pid, 'SIGKILL'), 500)
    await first.ended
    await ok(['down', file])

    expect(findLabLeftovers(name, state)).toEqual([])
    expect(hostNetwork()).toBe(before)
  })
})
