import { describe, expect, it } from 'vitest'
import { discoverOf, hosts } from './binary-cluster.js'
import { World } from './world.js'

describe('machine discovery', () => {
  it('fails with the problem of the named host', async () => {
    await expect(discoverOf(new World(hosts(), []))).rejects.toMatchObject({
      problem: { code: 'Q3007' },
    })
  })

  it.each(['-oProxyCommand=x', 'a b', 'root@', 'host:99999', ''])(
    'refuses the host "%s"',
    async (host) => {
      const logins = new World(hosts())
      await expect(discoverOf(logins, [host])).rejects.toMatchObject({ problem: { code: 'Q4903' } })
      expect(logins.tried.size).toBe(0)
    },
  )
})
