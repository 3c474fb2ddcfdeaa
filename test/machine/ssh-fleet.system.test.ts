import { expect, it } from 'vitest'
import { sshFleet } from '../../src/machine/ssh-fleet.js'
import type { Cluster } from '../../src/model/cluster.js'
import { demo } from '../demo.js'
import { noSshd, startSshd } from './sshd.js'

it.skipIf(noSshd())('a command continues when another one for the same cluster closes its connections', async () => {
  const sshd = await startSshd()
  const { user, port, identityFile, knownHostsFile } = sshd.target
  const machine = { name: 'a', address: '127.0.0.1', roles: [], ssh: { user, port, identityFile, knownHostsFile } }
  const both = { ...demo, name: `t-both-${process.pid}`, machines: [machine] } as unknown as Cluster
  const [first, second] = [sshFleet(both), sshFleet(both)]
  try {
    await first.machine('a').exec(['true'])
    const long = first.machine('a').sh('sleep 1; echo complete')
    await second.machine('a').exec(['true'])
    await second.close()
    expect((await long).stdout).toBe('complete\n')
  } finally {
    await first.close()
    await sshd.stop()
  }
})
