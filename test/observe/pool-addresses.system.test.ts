// The real script asks for an address on a link of its own, between two network namespaces.

import { describe, expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { queryPoolAddress } from '../../src/observe/pool-addresses.js'

const machines = [
  { name: 'w-1', address: '10.99.0.31' },
  { name: 'lb-1', address: '10.99.0.11' },
  { name: 'lb-2', address: '10.99.0.12' },
]

/** lb-2 has a neighbour with the address 10.99.0.200. */
const setUp = `mount -t tmpfs none /run && ip netns add neighbour &&
ip link add host0 type veth peer name host0 netns neighbour &&
ip address add 10.99.0.12/24 dev host0 && ip link set host0 up &&
ip -n neighbour address add 10.99.0.200/24 dev host0 && ip -n neighbour link set host0 up && exec sh -s`

const fleet = {
  machine: (name) => ({
    sh: async (stdin) => {
      if (name !== 'lb-2') throw new Error(`${name} is down`)
      return runProcess(['unshare', '--net', '--mount', 'sh', '-c', setUp], { stdin })
    },
  }),
}

const query = (address, count = machines.length) =>
  queryPoolAddress(
    { cluster: { machines: machines.slice(0, count) }, fleet },
    { service: 'default/shop', address, announcer: 'w-1' },
    { deadlineMs: 1000 },
  )

describe.skipIf(process.getuid?.() !== 0)('an address of the pool', () => {
  it('is found by the first other machine that is up', async () => {
    expect(await query('10.99.0.200')).toMatchObject({ askedFrom: 'lb-2', responds: true })
  })

  it('is not found if nobody has it', async () => {
    expect(await query('10.99.0.201')).toMatchObject({ askedFrom: 'lb-2', responds: false })
  })

  it('has no result if no other machine can ask', async () => {
    await expect(query('10.99.0.200', 2)).rejects.toThrow('lb-1 is down')
    expect(await query('10.99.0.200', 1)).not.toHaveProperty('responds')
  })
})
