import { describe, expect, it } from 'vitest'
import { loadCluster } from '../../src/config/load.js'
import { cli } from './support/terminal.js'

describe('init', () => {
  it.each([
    ['--name Prod', 'lower case'],
    ['--control-planes 2', '2 etcd members'],
    ['--balancers 20', 'at most 13'],
    ['--workers 999999', 'at most 5100 machines'],
  ])('refuses %s, and writes nothing', async (flags, cause) => {
    const { status, out, err } = await cli(['init', ...flags.split(' ')])

    expect([status, out]).toEqual([2, ''])
    expect(err).toContain(cause)
  })

  it.each([
    '',
    '--name 1e3',
    '--name no',
    '--hosts',
    '--zones 0',
    '--workers 300',
    '--control-planes 1 --balancers 0 --workers 0',
  ])('writes a valid file with "%s"', async (flags) => {
    const { status, out } = await cli(['init', ...flags.split(' ').filter(Boolean)])

    expect(status).toBe(0)
    expect(loadCluster(out, 'cluster.yaml').cluster).toBeDefined()
  })
})
