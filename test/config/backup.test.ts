import { describe, expect, it } from 'vitest'
import { loadLocated } from '../../src/config/load.js'
import { withProtections } from '../../src/config/protections/protections.js'
import type { Cluster } from '../../src/model/cluster.js'

const machines = [21, 22, 23].map((octet) => ({
  name: `m-${octet}`,
  address: `10.99.0.${octet}`,
  roles: ['balancer', 'control-plane', 'etcd', 'worker'],
}))

const load = async (fields: object, applied?: Cluster): Promise<Cluster> => {
  const spec = { endpoint: { address: '10.99.0.10' }, machines, ...fields }
  const file = {
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name: 'a' },
    spec,
  }
  const readRecords = () => applied && { applied, latest: applied }

  const { cluster } = await loadLocated(JSON.stringify(file), 'a.yaml', undefined, readRecords)
  return cluster ?? expect.unreachable()
}

const byDefault = { folder: '/var/backups/quorate', everyHours: 6, keep: 8, recipients: [] }

describe('scheduled backups', () => {
  it.for([
    [undefined, byDefault],
    [{}, byDefault],
    [
      { keep: 2, recipients: ['age1a'] },
      { ...byDefault, keep: 2, recipients: ['age1a'] },
    ],
    [{ folder: '/mnt/nas' }, { ...byDefault, folder: '/mnt/nas', keep: 28 }],
    [false, false],
  ])('of a new cluster with %j are %j', async ([backup, expected]) => {
    expect(withProtections(await load({ backup })).backup).toEqual(expected)
  })

  it('are no default with an external etcd, or a hosted control plane', async () => {
    const cluster = await load({})

    for (const fields of [{ etcd: { external: {} } }, { hosted: {} }]) {
      expect(withProtections({ ...cluster, ...fields } as Cluster).backup).toBeUndefined()
    }
  })

  it('are neither switched on nor off by a file without the field', async () => {
    const recorded = await load({ backup: { folder: '/mnt/nas' } })

    expect((await load({}, await load({}))).backup).toBeUndefined()
    expect((await load({}, recorded)).backup).toEqual(recorded.backup)
    expect((await load({ backup: false }, recorded)).backup).toBe(false)
  })
})
