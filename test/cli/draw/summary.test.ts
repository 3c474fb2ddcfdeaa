import { describe, expect, it } from 'vitest'
import { renderApplySummary } from '../../../src/cli/draw/summary.js'
import { selectGlyphs } from '../../../src/cli/glyphs.js'
import { createPalette, displayWidth } from '../../../src/cli/style.js'
import { sampleResult } from '../support/sample.js'

const renderSummary = (changes: { step: string; reason: string }[], columns = 80): string[] =>
  renderApplySummary({ ...sampleResult, changed: changes.length, changes }, undefined, {
    glyphs: selectGlyphs({}),
    palette: createPalette(false),
    columns,
  })

describe('the summary at the end of up', () => {
  it('lists the repaired parts after a repair', () => {
    const lines = renderSummary([
      {
        step: 'machines/configure/lb-1',
        reason: '1 missing, 0 different: /etc/haproxy/haproxy.cfg',
      },
      { step: 'balancer/start/lb-1', reason: 'keepalived.service not running' },
    ])

    const headingIndex = lines.indexOf('What was missing')
    expect(lines.slice(headingIndex, headingIndex + 4)).toEqual([
      'What was missing',
      '  machines/configure/lb-1   1 missing, 0 different: /etc/haproxy/haproxy.cfg',
      '  balancer/start/lb-1       keepalived.service not running',
      '',
    ])
  })

  it('says which steps and checks it counts', () => {
    expect(
      renderSummary([
        { step: 'balancer/start/lb-1', reason: 'keepalived.service not running' },
      ]).join('\n'),
    ).toMatch(/, 1 step was needed\n.*4 of 4 necessary checks pass/s)
  })

  it('fits into the terminal with long reasons', () => {
    const lines = renderSummary(
      [{ step: 'machines/configure/lb-1', reason: '/etc/very/long/name '.repeat(20) }],
      60,
    )

    expect(displayWidth(lines[lines.indexOf('What was missing') + 1] ?? '')).toBe(60)
  })

  it('omits the list if nothing was missing, or everything', () => {
    expect(renderSummary([])).not.toContain('What was missing')
    expect(renderSummary(sampleResult.changes)).not.toContain('What was missing')
  })

  it('names the command that removes the cluster', () => {
    const renderLastLine = (provider: 'lab' | 'hosts') =>
      renderApplySummary({ ...sampleResult, place: provider }, 'prod.yaml', {
        glyphs: selectGlyphs({}),
        palette: createPalette(false),
        columns: 80,
      }).at(-1)

    expect([renderLastLine('lab'), renderLastLine('hosts')]).toEqual([
      expect.stringContaining('quorate down prod.yaml'),
      expect.stringContaining('quorate leave prod.yaml'),
    ])
  })
})
