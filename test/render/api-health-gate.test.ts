import { describe, expect, it } from 'vitest'
import { needsApiGate } from '../../src/render/api-health-gate.js'
import { colocated, externalEtcd, named, stacked } from './support/clusters.js'

describe('a health gate', () => {
  it('exists for an API server with its own member, if there are other API servers', () => {
    const hasGate = (cluster: ReturnType<typeof stacked>, name: string) =>
      needsApiGate(cluster, named(cluster, name))

    expect([hasGate(stacked(), 'cp-1'), hasGate(colocated(), 'm-2')]).toEqual([true, true])
    expect([
      hasGate(stacked(), 'lb-1'),
      hasGate(stacked(), 'w-1'),
      hasGate(externalEtcd(), 'cp-1'),
      hasGate(externalEtcd(), 'etcd-1'),
    ]).not.toContain(true)

    const singleControlPlane = {
      ...stacked(),
      machines: stacked().machines.filter(
        (machine) => machine.name !== 'cp-2' && machine.name !== 'cp-3',
      ),
    }

    expect(hasGate(singleControlPlane, 'cp-1')).toBe(false)
  })
})
