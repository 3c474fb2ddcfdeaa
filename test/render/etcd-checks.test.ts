import { describe, expect, it } from 'vitest'
import { needsEtcdChecks } from '../../src/render/etcd-checks.js'
import { externalEtcd, stacked } from './support/clusters.js'

describe('the checks of separate etcd members', () => {
  it('run only on control planes with separate members', () => {
    const listCheckedRoles = (cluster) =>
      cluster.machines
        .filter((machine) => needsEtcdChecks(cluster, machine))
        .map(({ roles }) => roles)

    expect(new Set(listCheckedRoles(externalEtcd()).flat())).toEqual(new Set(['control-plane']))
    expect(listCheckedRoles(stacked())).toEqual([])
  })
})
