import { describe, expect, it } from 'vitest'
import type { DrillReport } from '../../../src/drill/report/drill-report.js'
import { renderHtmlReport } from '../../../src/drill/report/html.js'
import { parseReport, renderJsonReport } from '../../../src/drill/report/json.js'
import { renderJunitReport } from '../../../src/drill/report/junit.js'
import { renderMarkdownReport } from '../../../src/drill/report/markdown.js'
import {
  buildHostileReport,
  injectionPayload,
  smallReportFaultIds,
} from './support/hostile-report.js'
import { sampleReport } from './support/sample.js'
import { findDescendants, readXml } from './support/xml.js'

const buildSmallReport = (): DrillReport =>
  sampleReport({ change: (plans) => plans.filter((plan) => smallReportFaultIds.includes(plan.id)) })

/**
 * The visible text of a page, one block per line. So the golden file is readable and independent of
 * the style.
 */
const extractText = (page: string): string =>
  page
    .replace(/<style>[\s\S]*?<\/style>/, '')
    .replace(/<desc>[\s\S]*?<\/desc>/g, '')
    .replace(/<\/(p|h1|h2|h3|h4|li|tr|dd|div|text|title|ul|table)>/g, '\n')
    .replace(/<(td|th|dt|br)\b[^>]*>/g, ' | ')
    .replace(/<[^>]+>/g, '')
    .replace(
      /&amp;|&lt;|&gt;|&quot;|&#39;|&nbsp;/g,
      (entity) =>
        ({ '&amp;': '&', '&lt;': '<', '&gt;': '>', '&quot;': '"', '&nbsp;': ' ' })[entity] ?? "'",
    )
    .split('\n')
    .map((line) => line.replace(/\s+/g, ' ').trim())
    .filter((line) => line !== '' && line !== '|')
    .join('\n')

describe('golden', () => {
  it('Markdown', async () => {
    await expect(renderMarkdownReport(buildSmallReport())).toMatchFileSnapshot(
      'golden/report.md.golden',
    )
  })
  it('JUnit', async () => {
    await expect(renderJunitReport(buildSmallReport())).toMatchFileSnapshot(
      'golden/report.junit.golden',
    )
  })
  it('HTML, as text', async () => {
    await expect(extractText(renderHtmlReport(buildSmallReport()))).toMatchFileSnapshot(
      'golden/report.html.golden',
    )
  })
})

describe('HTML', () => {
  const page = renderHtmlReport(sampleReport())

  it('needs no external resources', () => {
    expect(page).not.toMatch(
      /<script|<link(?! rel="icon" href="data:,")|<iframe|<object|@import|url\((?!#)/i,
    )
    expect(
      page.match(/(?:src|href)="([^"]*)"/g)?.filter((link) => !/="(#|data:,)/.test(link)),
    ).toEqual([])
    expect(page).not.toMatch(/https?:\/\//)
  })

  it('has unique ids, and every link has a target', () => {
    const ids = [...page.matchAll(/\sid="([^"]+)"/g)].map((match) => match[1])
    expect(new Set(ids).size).toBe(ids.length)
    for (const [, target] of page.matchAll(/(?:href="#|aria-labelledby=")([^"]+)"/g)) {
      expect(ids).toContain(target)
    }
  })

  it('escapes names from a cluster', () => {
    const escapedPage = renderHtmlReport(buildHostileReport(injectionPayload))
    expect(escapedPage).not.toMatch(/<script|<img|onerror="/i)
    expect(escapedPage).not.toContain('<!--')
    expect(escapedPage).toContain('&lt;script&gt;')

    const bidiPage = renderHtmlReport(buildHostileReport('\u202Egnp.\u0000'))
    expect(bidiPage.includes('\u202E') || bidiPage.includes('\u0000')).toBe(false)
  })

  it('draws figures only with valid numbers: no NaN, no undefined', () => {
    for (const report of [
      sampleReport(),
      sampleReport({ clean: true }),
      { ...sampleReport(), faults: [], domains: [] },
    ]) {
      expect(renderHtmlReport(report)).not.toMatch(/NaN|undefined|Infinity|\[object/)
    }
  })

  it('draws a fault that never started and a report without zones', () => {
    const report = buildSmallReport()
    for (const fault of report.faults) {
      fault.timeline.lanes = []
      delete fault.times.effectiveMs
      fault.measured = []
    }

    for (const machine of report.cluster.machines) delete machine.zone
    const html = renderHtmlReport(report)

    expect(html).toContain('No timeline was recorded')
    expect(html).not.toMatch(/NaN|undefined|Infinity/)
  })
})

describe('JUnit', () => {
  it('is well formed, has correct counts, and contains predicted and measured values', () => {
    const report = sampleReport()
    const root = readXml(renderJunitReport(report))
    const cases = findDescendants(root, 'testcase')

    expect(root.name).toBe('testsuites')
    expect(cases).toHaveLength(report.faults.length)
    expect(Number(root.attributes.tests)).toBe(cases.length)
    expect(Number(root.attributes.failures)).toBe(findDescendants(root, 'failure').length)
    expect(Number(root.attributes.skipped)).toBe(findDescendants(root, 'skipped').length)
    expect(findDescendants(root, 'failure').length).toBe(
      report.faults.filter((fault) => fault.verdict === 'fail').length,
    )
    for (const suite of findDescendants(root, 'testsuite')) {
      expect(Number(suite.attributes.tests)).toBe(findDescendants(suite, 'testcase').length)
    }

    const power = cases.find((candidate) =>
      candidate.attributes.name?.startsWith('machine-power-loss-vip'),
    )
    const properties = Object.fromEntries(
      findDescendants(power ?? root, 'property').map((property) => [
        property.attributes.name,
        property.attributes.value,
      ]),
    )

    expect(properties).toMatchObject({
      predicted_ms: '480',
      measured_span_ms: '380',
      runs: '5',
      safety: 'valid',
    })
  })

  it('stays well formed with hostile names and characters that XML forbids', () => {
    for (const payload of [injectionPayload, '\u0000\u0008\uFFFE\uD800]]>&#x0;\n\t"<']) {
      expect(
        findDescendants(readXml(renderJunitReport(buildHostileReport(payload))), 'testcase').length,
      ).toBeGreaterThan(0)
    }
  })
})

describe('Markdown', () => {
  it('keeps all columns of every table row, for any names', () => {
    const lines = renderMarkdownReport(buildHostileReport('a|b\n| c ` <b> [x](y) ')).split('\n')
    let columns = 0
    for (const line of lines) {
      const cells = line.replace(/\\./g, '').split('|').length
      if (!line.startsWith('| ')) columns = 0
      else if (columns === 0) columns = cells
      else expect(cells, line).toBe(columns)
    }

    expect(lines.join('\n')).not.toMatch(/(?<!\\)<b>/)
  })
})

describe('JSON', () => {
  it('is unchanged after writing and reading', () => {
    const report = sampleReport()
    expect(parseReport(renderJsonReport(report), 'report.json')).toEqual(
      JSON.parse(JSON.stringify(report)),
    )
  })

  it('rejects other versions and other text', () => {
    const getProblemCode = (text: string): unknown => {
      try {
        return parseReport(text, 'x.json')
      } catch (error) {
        return (error as { problem: { code: string } }).problem.code
      }
    }

    expect(getProblemCode('{"v":7,"faults":[]}')).toBe('Q6903')
    expect(getProblemCode('nonsense')).toBe('Q6902')
    expect(getProblemCode('null')).toBe('Q6903')
    expect(getProblemCode('{"v":1}')).toBe('Q6902')
  })
})
