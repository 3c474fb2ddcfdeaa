import { describe, expect, it } from 'vitest'
import { builtInObjects } from '../../../src/features/addons/render/built-in.js'
import { demo } from '../../support/demo.js'

const node = (n, overrides = {}) => ({
  name: `m-${n}`,
  address: `10.99.0.2${n}`,
  roles: ['control-plane', 'etcd', 'worker'],
  ...overrides,
})

const renderDeployment = (machines) =>
  builtInObjects({ ...demo, machines, addons: { metricsServer: true } }).find(
    ({ kind }) => kind === 'Deployment',
  ).spec

const taints = ['dedicated=db:NoSchedule']

describe('built-in add-ons', () => {
  it('have no objects unless they are enabled', () => {
    expect([
      builtInObjects(demo),
      builtInObjects({ ...demo, addons: { metricsServer: false, localStorage: false } }),
    ]).toEqual([[], []])
  })

  it('run two replicas of metrics-server wherever two can be scheduled', () => {
    const shapes = [
      [node(1)],
      [node(1), node(2, { taints })],
      [node(1), node(2), node(3)],
      [node(1, { taints }), node(2, { taints })],
    ]

    expect(shapes.map((machines) => renderDeployment(machines).replicas)).toEqual([1, 1, 2, 2])
    expect(renderDeployment(shapes[3]).template.spec.tolerations).toContainEqual(
      expect.objectContaining({ key: 'dedicated' }),
    )
  })
})
