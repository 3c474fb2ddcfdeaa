import { describe, expect, it } from 'vitest'
import { renderApplySummary } from '../../../src/cli/draw/summary.js'
import { selectGlyphs } from '../../../src/cli/glyphs.js'
import { createPalette, displayWidth } from '../../../src/cli/style.js'
import { sampleResult } from '../sample.js'

const page = (changes: { step: string; reason: string }[], columns = 80): string[] =>
  renderApplySummary({ ...sampleResult, changed: changes.length, changes }, undefined, {
    glyphs: selectGlyphs({}),
    palette: createPalette(false),
    columns,
  })

describe('the page at the end of up', () => {
  it('lists the repaired parts after a repair', () => {
    const lines = page([
      {
        step: 'machines/configure/lb-1',
        reason: '1 missing, 0 different: /etc/haproxy/haproxy.cfg',
      },
      { step: 'balancer/start/lb-1', reason: 'keepalived.service not running' },
    ])

    const at = lines.indexOf('What was missing')
    expect(lines.slice(at, at + 4)).toEqual([
      'What was missing',
      '  machines/configure/lb-1   1 missing, 0 different: /etc/haproxy/haproxy.cfg',
      '  balancer/start/lb-1       keepalived.service not running',
      '',
    ])
  })

  it('says which steps and checks it counts', () => {
    expect(
      page([{ step: 'balancer/start/lb-1', reason: 'keepalived.service not running' }]).join('\n'),
    ).toMatch(/, 1 step was needed\n.*4 of 4 necessary checks pass/s)
  })

  it('fits into the terminal with long reasons', () => {
    const lines = page(
      [{ step: 'machines/configure/lb-1', reason: '/etc/very/long/name '.repeat(20) }],
      60,
    )

    expect(displayWidth(lines[lines.indexOf('What was missing') + 1] ?? '')).toBe(60)
  })

  it('omits the list if nothing was missing, or everything', () => {
    expect(page([])).not.toContain('What was missing')
    expect(page(sampleResult.changes)).not.toContain('What was missing')
  })

  it('names the command that removes the cluster', () => {
    const last = (place: 'lab' | 'hosts') =>
      renderApplySummary({ ...sampleResult, place }, 'prod.yaml', {
        glyphs: selectGlyphs({}),
        palette: createPalette(false),
        columns: 80,
      }).at(-1)

    expect([last('lab'), last('hosts')]).toEqual([
      expect.stringContaining('quorate down prod.yaml'),
      expect.stringContaining('quorate leave prod.yaml'),
    ])
  })
})
