import { html, type Markup } from './markup.js'

/**
 * A status symbol and its CSS class. `open` means undecided, and `plain` neutral. Only the
 * dashboard uses `warn` and has colours for it.
 */
export type Mark = 'good' | 'bad' | 'open' | 'plain' | 'warn'

/**
 * Shapes that differ without colour: a check, a cross, a question mark in a ring, a dash, a warning
 * triangle. Size 16 by 16.
 */
export const drawMarkShape = (mark: Mark): Markup =>
  ({
    good: html`<path d="M3 8.6 6.6 12 13 4.6" fill="none" stroke="currentColor" stroke-width="2.4" \
stroke-linecap="round" stroke-linejoin="round"/>`,
    bad: html`<path d="M4 4l8 8M12 4l-8 8" fill="none" stroke="currentColor" stroke-width="2.6" \
stroke-linecap="round"/>`,
    open: html`<circle cx="8" cy="8" r="6.6" fill="none" stroke="currentColor" stroke-width="1.6"/>\
<path d="M6 6.3a2 2 0 1 1 2.7 2c-.5.2-.7.5-.7 1" fill="none" stroke="currentColor" \
stroke-width="1.6" stroke-linecap="round"/><circle cx="8" cy="11.6" r="1" fill="currentColor"/>`,
    warn: html`<path d="M8 2 14.8 14H1.2zM8 6.5v3M8 11.8v.1" fill="none" stroke="currentColor" \
stroke-width="1.6" stroke-linecap="round" stroke-linejoin="round"/>`,
    plain: html`<path d="M4 8h8" fill="none" stroke="currentColor" stroke-width="2.4" \
stroke-linecap="round"/>`,
  })[mark]

export const renderBadge = (mark: Mark, text: string): Markup =>
  html`<span class="badge ${mark}">\
<svg width="13" height="13" viewBox="0 0 16 16" aria-hidden="true">${drawMarkShape(mark)}</svg>\
${text}</span>`

/** A shape with its meaning for screen readers. */
export const renderMarkIcon = (mark: Mark, meaning: string): Markup =>
  html`<svg width="16" height="16" viewBox="0 0 16 16" role="img" aria-label="${meaning}" \
style="color:var(--${mark === 'plain' ? 'faint' : mark})">\
<title>${meaning}</title>${drawMarkShape(mark)}</svg>`

const faultMarks = { pass: 'good', fail: 'bad', 'not-evaluated': 'open' } as const
const domainMarks = { proven: 'good', disproved: 'bad', 'not proven': 'open' } as const
const safetyMarks = { valid: 'good', violated: 'bad', unknown: 'open' } as const

export const getFaultMark = (verdict: 'pass' | 'fail' | 'not-evaluated'): Mark =>
  faultMarks[verdict] ?? 'open'

export const faultVerdictLabels = {
  pass: 'passed',
  fail: 'failed',
  'not-evaluated': 'not evaluated',
} as const

export const getDomainMark = (verdict: 'proven' | 'disproved' | 'not proven'): Mark =>
  domainMarks[verdict] ?? 'open'

export const getSafetyMark = (verdict: 'valid' | 'violated' | 'unknown'): Mark =>
  safetyMarks[verdict] ?? 'open'

export const safetyVerdictLabels = {
  valid: 'safe',
  violated: 'violated',
  unknown: 'unknown',
} as const
