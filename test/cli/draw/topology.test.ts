import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { buildMarks, buildPlainMarks } from '../../../src/cli/draw/marks.js'
import { drawTopology } from '../../../src/cli/draw/topology.js'
import { selectGlyphs } from '../../../src/cli/glyphs.js'
import { createPalette, displayWidth } from '../../../src/cli/style.js'
import type { Cluster, Role } from '../../../src/model/cluster.js'
import { demo } from '../../support/demo.js'
import { sampleObserved } from '../support/sample.js'

const style = (columns = 80) => ({
  glyphs: selectGlyphs({}),
  palette: createPalette(false),
  columns,
})

describe('drawTopology', () => {
  it('draws the default cluster with zones as columns and each kind of machine at the same height', () => {
    expect(drawTopology(demo, buildPlainMarks(demo), style()).join('\n')).toMatchInlineSnapshot(`
      "                                 10.99.0.10:6443
                              virtual IP, haproxy + keepalived
                   ╭──────────────────────────┤
      ╭─ zone a ───────────────╮ ╭─ zone b ───────────────╮ ╭─ zone c ───────────────╮
      │ ● lb-1  10.99.0.11     │ │ ● lb-2  10.99.0.12     │ │                        │
      │   balancer             │ │   balancer             │ │                        │
      │                        │ │                        │ │                        │
      │ ● cp-1  10.99.0.21     │ │ ● cp-2  10.99.0.22     │ │ ● cp-3  10.99.0.23     │
      │   control plane + etcd │ │   control plane + etcd │ │   control plane + etcd │
      │                        │ │                        │ │                        │
      │ ● w-1  10.99.0.31      │ │ ● w-2  10.99.0.32      │ │                        │
      │   worker               │ │   worker               │ │                        │
      ╰────────────────────────╯ ╰────────────────────────╯ ╰────────────────────────╯"
    `)
  })

  it('uses different shapes for different states, not only colours', () => {
    const marks = buildMarks(demo, sampleObserved(['cp-1', 'w-2']))
    const text = drawTopology(demo, marks, style()).join('\n')

    expect(text).toContain('✗ cp-1')
    expect(text).toContain('unreachable')
    expect(text).toContain('◐ lb-1')
    expect(text).toContain('sees cp-1 down')
    expect(text).toContain('● cp-2')
    expect(text).toContain('etcd leader')
    expect(text).toContain('has the virtual IP')
  })

  it('fits any width, keeps boxes closed, and counts every machine', () => {
    const roles: Role[][] = [
      ['balancer'],
      ['control-plane', 'etcd'],
      ['etcd'],
      ['worker'],
      ['balancer', 'control-plane', 'etcd', 'worker'],
    ]

    const arbitraryCluster = fc
      .array(
        fc.record({
          zone: fc.option(fc.constantFrom('a', 'b', 'c', 'd'), { nil: undefined }),
          roles: fc.constantFrom(...roles),
        }),
        {
          minLength: 1,
          maxLength: 60,
        },
      )
      .map(
        (machines): Cluster => ({
          ...demo,
          machines: machines.map(({ zone, roles }, i) => ({
            name: `n-${i}`,
            address: `10.1.0.${i}`,
            roles,
            ...(zone ? { zone } : {}),
          })),
        }),
      )

    fc.assert(
      fc.property(arbitraryCluster, fc.integer({ min: 40, max: 160 }), (cluster, columns) => {
        const lines = drawTopology(cluster, buildPlainMarks(cluster), style(columns))
        for (const line of lines) expect(displayWidth(line)).toBeLessThanOrEqual(columns)

        const text = lines.join('\n')
        const drawnCount = cluster.machines.filter((machine) =>
          new RegExp(`${machine.name}\\b`).test(text),
        ).length
        const omittedCount = [...text.matchAll(/and (\d+) more/g)].reduce(
          (sum, match) => sum + Number(match[1]),
          0,
        )

        expect(drawnCount + omittedCount).toBe(cluster.machines.length)
        expect(text.split('╭─').length).toBeGreaterThan(1)
        expect((text.match(/╰─/g) ?? []).length).toBeGreaterThanOrEqual(1)
      }),
    )
  })

  it('has an ASCII form', () => {
    const text = drawTopology(demo, buildMarks(demo, sampleObserved()), {
      ...style(),
      glyphs: selectGlyphs({ QUORATE_ASCII: '1' }),
    }).join('\n')

    expect(text).toMatch(/^[ -~\n]*$/)
  })
})

describe('buildMarks', () => {
  it('never marks an unobserved machine as good', () => {
    const emptyObservation = {
      ...sampleObserved(),
      machines: [],
      etcd: [],
      apiServers: [],
      balancers: [],
      virtualIpHolders: [],
      nodes: [],
    }

    const marks = buildMarks(demo, emptyObservation)
    for (const machine of demo.machines) {
      expect(marks.machines.get(machine.name)?.level).toBe('unknown')
    }

    const { endpoint: _, ...noEndpoint } = sampleObserved()
    expect(buildMarks(demo, noEndpoint).endpoint.level).toBe('unknown')
  })
})
