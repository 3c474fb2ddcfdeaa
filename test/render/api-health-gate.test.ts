import { describe, expect, it } from 'vitest'
import { needsApiGate } from '../../src/render/api-health-gate.js'
import { colocated, externalEtcd, named, stacked } from './clusters.js'

describe('a health gate', () => {
  it('exists for an API server with its own member, if there are other API servers', () => {
    const has = (cluster: ReturnType<typeof stacked>, name: string) =>
      needsApiGate(cluster, named(cluster, name))

    expect([has(stacked(), 'cp-1'), has(colocated(), 'm-2')]).toEqual([true, true])
    expect([
      has(stacked(), 'lb-1'),
      has(stacked(), 'w-1'),
      has(externalEtcd(), 'cp-1'),
      has(externalEtcd(), 'etcd-1'),
    ]).not.toContain(true)

    const alone = {
      ...stacked(),
      machines: stacked().machines.filter(
        (machine) => machine.name !== 'cp-2' && machine.name !== 'cp-3',
      ),
    }

    expect(has(alone, 'cp-1')).toBe(false)
  })
})
