import { describe, expect, it } from 'vitest'
import { discoverWithLogins, hosts } from './support/binary-cluster.js'
import { FakeLogins } from './support/fake-logins.js'

describe('machine discovery', () => {
  it('fails with the problem of the named host', async () => {
    await expect(discoverWithLogins(new FakeLogins(hosts(), []))).rejects.toMatchObject({
      problem: { code: 'Q3007' },
    })
  })

  it.each(['-oProxyCommand=x', 'a b', 'root@', 'host:99999', ''])(
    'refuses the host "%s"',
    async (host) => {
      const logins = new FakeLogins(hosts())
      await expect(discoverWithLogins(logins, [host])).rejects.toMatchObject({
        problem: { code: 'Q4903' },
      })
      expect(logins.tried.size).toBe(0)
    },
  )
})
