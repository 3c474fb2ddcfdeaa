import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { CuttableProxy } from './support/cuttable-proxy.js'
import { ElectorGroup, type Fault } from './support/elector-group.js'
import { isAlive } from './support/processes.js'
import { expectSingleHolder } from './support/verdict.js'

const binary = etcdBinary()
const electorIndexes = [0, 1, 2]

/** Ten in a round, five rounds: 50 takeovers. */
const round: readonly Fault[] = [
  'clean',
  'kill',
  'freeze',
  'partition',
  'clean',
  'kill both',
  'freeze all',
  'clean',
  'freeze both',
  'clean',
]

const rounds = 5

describe.skipIf(!binary)('takeovers over a real etcd', () => {
  let etcd: EtcdCluster
  let group: ElectorGroup
  const proxies: CuttableProxy[][] = []

  beforeAll(async () => {
    etcd = await EtcdCluster.start(binary ?? '', 3)
    const identity = await etcd.authority.leaf('elector')

    const writeFile = (name: string, text: string): string => {
      writeFileSync(join(etcd.directory, name), text, { mode: 0o600 })
      return join(etcd.directory, name)
    }

    const cert = writeFile('elector.crt', identity.cert)
    const key = writeFile('elector.key', identity.key)
    for (const index of electorIndexes) {
      proxies[index] = await Promise.all(
        etcd.members.map((member) => CuttableProxy.to(member.clientPort)),
      )
    }

    group = new ElectorGroup(
      (index) => [
        ...['--lock', 'takeovers', '--ttl', '2s', '--stop-timeout', '100ms'],
        ...[
          '--etcd',
          (proxies[index] ?? []).map(({ port }) => `https://127.0.0.1:${port}`).join(','),
        ],
        ...['--cacert', join(etcd.directory, 'ca.crt'), '--cert', cert, '--key', key],
      ],
      (index) => {
        for (const proxy of proxies[index] ?? []) proxy.cut()
      },
      (index) => {
        for (const proxy of proxies[index] ?? []) proxy.heal()
      },
    )

    for (const index of electorIndexes) group.start(index)
    await group.active()
  })

  afterAll(async () => {
    await group?.stop()
    for (const proxy of proxies.flat()) proxy.stop()
    await etcd?.stop()

    // A guard exits after its elector.
    await vi.waitFor(() => expect(group?.family.filter(isAlive)).toEqual([]), 30_000)
  })

  it('never have two active holders, whatever fails', async () => {
    for (let i = 0; i < rounds; i++) for (const fault of round) await group.takeover(fault)
    expect(group.takeovers.length).toBeGreaterThanOrEqual(50)

    console.info(expectSingleHolder(group))
  })
})
