import { describe, expect, it } from 'vitest'
import { renderPlan } from '../../../src/cli/draw/plan.js'
import { createPalette } from '../../../src/cli/style.js'
import { problem } from '../../../src/model/problem.js'

const style = { palette: createPalette(false), glyphs: { good: 'ok', bad: 'x' } }

const step = (machine, overrides) => ({
  id: `s/${machine}`,
  stage: 's',
  title: 't',
  machine,
  risk: 'none',
  state: 'todo',
  ...overrides,
})

const render = (...steps) =>
  renderPlan({ cluster: 'c', stages: [], steps, batches: [] }, style).join('\n')

const update = (...lines) => ({
  differences: [{ of: '/etc/a', action: 'update', lines: ['@@ -7,2 +7,2 @@', ...lines] }],
})

describe('the text of a plan', () => {
  it('has the same change of several machines once', () => {
    const text = render(
      step('w-1', update(' w-1', '-a', '+b')),
      step('w-2', update(' w-2', '-a', '+b')),
      step('w-3', update('+c')),
    )

    expect(text).toContain(
      '  ~ /etc/a on w-1, w-2\n      @ line 7\n        w-1\n      - a\n      + b\n  ~ /etc/a on w-3\n',
    )
  })

  it('stays short for many machines and many new files', () => {
    const created = Array.from({ length: 40 }, (_, i) => ({
      of: `/etc/${i}`,
      action: 'create',
      lines: [],
    }))

    const text = render(
      step('new', { differences: created }),
      ...Array.from({ length: 100 }, (_, i) => step(`w-${i}`, update(`+${i}`))),
    )

    expect(text).toContain('+ 40 files are created on new')
    expect(text).toContain('w-10 and 89 more  (other lines')
    expect(text.split('\n').length).toBeLessThan(20)
  })

  it('has the edits of steps that are done, and the losses', () => {
    const edits = [
      {
        of: 'Deployment kube-system/coredns',
        lines: ['+replicas: 5'],
        field: 'spec.dns.replicas',
        kept: true,
      },
    ]

    const losses = [
      {
        loses: 'address',
        application: 'Service shop/web',
        problem: problem('address-leaves-pool', { address: '10.0.0.9' }),
      },
    ]

    const text = render(step(undefined, { state: 'done', edits }), step(undefined, { losses }))
    expect(text).toContain(
      'coredns  [kept]\n      + replicas: 5\n      In the cluster file, this is spec.dns.replicas.',
    )
    expect(text).toContain('! Service shop/web loses its address 10.0.0.9')
  })
})
