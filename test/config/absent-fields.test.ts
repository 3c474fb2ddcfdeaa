import { describe, expect, it } from 'vitest'
import { loadLocated } from '../../src/config/load.js'
import { withProtections } from '../../src/config/protections/protections.js'
import { encryptsSecrets } from '../../src/features/encryption/model.js'

const machines = [21, 22, 23].map((octet) => ({
  name: `m-${octet}`,
  address: `10.99.0.${octet}`,
  roles: ['balancer', 'control-plane', 'etcd', 'worker'],
}))

const loadResult = (spec, applied?, latest = applied) =>
  loadLocated(
    JSON.stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'shop' },
      spec: { endpoint: { address: '10.99.0.10' }, machines, ...spec },
    }),
    'shop.yaml',
    undefined,
    () => applied && { applied, latest },
  )

const load = async (spec, applied?, latest?) => (await loadResult(spec, applied, latest)).cluster

const ssh = { user: 'root' }
const hardened = { security: { profile: 'hardened' } }
const ownEncryption = {
  controlPlane: { extraArgs: { apiServer: { 'encryption-provider-config': '/etc/own.yaml' } } },
}

describe('timing and fast failover', () => {
  it.for([
    [{ ssh }, 'standard', true],
    [{ ssh, timing: 'fast' }, 'fast', true],
    [{ ssh, timing: 'wide-area' }, 'wide-area', undefined],
    [{ ssh, fastFailover: false }, 'standard', false],
    [{}, 'fast', undefined],
  ])('of a new cluster with %j are %s and %s', async ([spec, timing, fastFailover]) => {
    const cluster = await load(spec)
    expect([cluster.timing, cluster.fastFailover]).toEqual([timing, fastFailover])
  })

  it('stay as recorded until the file names them', async () => {
    const { fastFailover: _, ...earlier } = await load({ ssh, timing: 'fast' })

    expect(await load({ ssh }, earlier)).toEqual(earlier)
    expect(await load({ ssh }, await load({ ssh }))).toEqual(await load({ ssh }))
    expect(await load({ ssh, timing: 'standard', fastFailover: true }, earlier)).toMatchObject({
      timing: 'standard',
      fastFailover: true,
    })
  })

  it('go back when the lines of an unfinished change are removed', async () => {
    const applied = await load({})
    const latest = await load({ timing: 'standard', fastFailover: true, ...hardened })
    const { timing, fastFailover, security } = await load({}, applied, latest)

    expect([timing, fastFailover, security.profile]).toEqual(['fast', undefined, undefined])
  })

  it('are validated with the recorded values', async () => {
    const wideArea = await load({ ssh, timing: 'wide-area' })

    expect((await loadResult({ ssh, fastFailover: true }, wideArea)).cluster).toBeUndefined()
    expect(await load({ ssh, timing: 'wide-area' }, await load({ ssh }))).toEqual(wideArea)
  })
})

describe('Secrets', () => {
  it.for([
    [{}, true],
    [{ security: { profile: 'none' } }, true],
    [hardened, true],
    [{ security: { profile: 'hardened', encryptSecrets: false } }, false],
    [ownEncryption, false],
  ])('of a new cluster with %j are encrypted by quorate: %s', async ([spec, expected]) => {
    expect(encryptsSecrets(withProtections(await load(spec)))).toBe(expected)
  })

  it('of an existing cluster are not encrypted by loading its file', async () => {
    expect(encryptsSecrets(await load({}, await load({})))).toBe(false)
  })

  it.for([{}, { security: {} }, { security: { profile: 'none' } }])(
    'stay encrypted with %j',
    async (spec) => {
      const plain = await load({})

      for (const encrypted of [await load(hardened), withProtections(plain)]) {
        expect(encryptsSecrets(await load(spec, encrypted))).toBe(true)
        expect(encryptsSecrets(await load(spec, plain, encrypted))).toBe(true)
      }
    },
  )

  it('are decrypted only by encryptSecrets: false', async () => {
    const cluster = await load({ security: { encryptSecrets: false } }, await load(hardened))
    expect(encryptsSecrets(withProtections(cluster))).toBe(false)
  })
})

it('keeps the hardened profile until the file says none, and leaves its record as it is', async () => {
  const recorded = await load(hardened)

  expect(await load(hardened, recorded)).toEqual(recorded)
  expect(await load({}, recorded)).toEqual(recorded)
  expect((await load({ security: { profile: 'none' } }, recorded)).security.profile).toBe('none')
})
