import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'

const options = { name: 'prod', controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }

const load = (text: string) => {
  const { cluster } = loadCluster(text, 'prod.yaml')
  return { timing: cluster.timing, user: cluster.machines[0].ssh?.user }
}

it('proposes a login and the profile standard for hosts, and fast for a lab', () => {
  expect(load(renderInitialClusterFile({ ...options, hosts: true }))).toEqual({
    timing: 'standard',
    user: 'root',
  })
  expect(load(renderInitialClusterFile(options))).toEqual({ timing: 'fast', user: undefined })
})
