import { describe, expect, it } from 'vitest'
import { listNoProxyHosts } from '../../src/machine/login-environment.js'
import { demo } from '../support/demo.js'
import { run } from './support/login-shell.js'

describe('the environment of a script on a machine', () => {
  it('has the usual umask, and no variable that kubeadm would copy into a static pod', async () => {
    expect(await run([], 'umask; env | grep -ci proxy || true')).toBe('0022\n0')
  })

  it("keeps the user's exceptions, and gives Go and curl the same list", async () => {
    const direct = listNoProxyHosts(demo, '10.99.0.21')
    const lists = await run(
      ['HTTPS_PROXY=p', 'no_proxy=.corp,localhost', 'NO_PROXY=git'],
      'printenv no_proxy NO_PROXY',
      direct,
    )

    const [lower, upper] = lists.split('\n')
    expect(upper).toBe(lower)

    const { podSubnet, serviceSubnet, machineSubnet } = demo.network
    for (const host of [
      '.corp',
      'git',
      '10.99.0.21',
      demo.endpoint.address,
      podSubnet,
      serviceSubnet,
      machineSubnet,
      '.svc',
    ]) {
      expect(lower.split(',')).toContain(host)
    }

    expect(await run(['https_proxy=p', 'NO_PROXY=*'], 'printenv no_proxy', direct)).toBe('*')
  })
})
