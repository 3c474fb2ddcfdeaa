import type { Cluster } from '../../../src/model/cluster.js'
import { demo } from '../../support/demo.js'

export const cluster = {
  ...demo,
  name: `t-fleet-${process.pid}`,
  machines: [
    {
      name: 'a',
      address: '127.0.0.1',
      roles: ['worker'],
      ssh: { user: 'admin', port: 2222, identityFile: '/keys/id' },
    },
    { name: 'b', address: '127.0.0.2', roles: ['worker'] },
  ],
} as unknown as Cluster
