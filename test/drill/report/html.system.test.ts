import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { renderHtmlReport } from '../../../src/drill/report/html.js'
import { Chromium, findChromium } from './support/chromium.js'
import { sampleReport } from './support/sample.js'

const path = findChromium()

if (path === undefined) {
  console.warn(
    'SKIPPED: the report was not tested in a browser, because chromium is not installed (apt-get install chromium)',
  )
}

/** Finds texts whose contrast with their background is too low, according to WCAG 2. */
const findLowContrastScript = `(() => {
  const parse = (text) => { const part = text.match(/[\\d.]+/g).map(Number); return { rgb: part.slice(0, 3), alpha: part[3] ?? 1 } }
  const light = ([r, g, b]) => { const f = (c) => (c /= 255) <= 0.03928 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4; return 0.2126 * f(r) + 0.7152 * f(g) + 0.0722 * f(b) }
  const over = (top, below) => top.rgb.map((c, i) => c * top.alpha + below[i] * (1 - top.alpha))
  const behind = (element) => {
    const layers = []
    for (let ancestor = element; ancestor; ancestor = ancestor.parentElement) layers.unshift(parse(getComputedStyle(ancestor).backgroundColor))
    return layers.reduce((below, layer) => over(layer, below), [255, 255, 255])
  }
  const failures = []
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const element = node.parentElement
    if (!node.nodeValue.trim() || !element.getClientRects().length || element.closest('title,desc,style,.hidden')) continue
    const svg = element.closest('svg')
    const style = getComputedStyle(element)
    const ink = parse(svg ? style.fill : style.color)
    // White names within coloured bars are compared with their bar.
    let ground = behind(svg ? svg.parentElement : element)
    if (svg && svg.classList.contains('timeline') && ink.rgb.every((c) => c === 255)) {
      const bar = element.previousElementSibling
      ground = parse(getComputedStyle(bar).fill).rgb
    }
    const [a, b] = [light(over(ink, ground)), light(ground)].sort((x, y) => y - x)
    const ratio = (a + 0.05) / (b + 0.05)
    if (ratio < 4.5) failures.push(ratio.toFixed(2) + ' ' + element.tagName + '.' + element.getAttribute('class') + ' "' + node.nodeValue.trim().slice(0, 40) + '"')
  }
  return [...new Set(failures)].slice(0, 20)
})()`

/** Finds texts outside of their drawing, which are not visible. */
const findClippedTextScript = `[...document.querySelectorAll('svg text')].filter((text) => {
  const rect = text.getBoundingClientRect(), box = text.ownerSVGElement.getBoundingClientRect()
  return rect.width > 0 && (rect.left < box.left - 1.5 || rect.right > box.right + 1.5 || rect.bottom > box.bottom + 1.5 || rect.top < box.top - 1.5)
}).map((text) => text.textContent + ' in ' + text.ownerSVGElement.getAttribute('aria-label')).slice(0, 10)`

describe.skipIf(path === undefined)('the page in Chromium', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-report-'))
  const report = sampleReport({ unsafe: true })
  const page = join(directory, 'report.html')
  let browser: Chromium
  let pageLoad: Awaited<ReturnType<Chromium['open']>>

  beforeAll(async () => {
    writeFileSync(page, renderHtmlReport(report))
    browser = await Chromium.start(path ?? '')
    await browser.width(1280)
    pageLoad = await browser.open(`file://${page}`)
  }, 30_000)

  afterAll(async () => {
    await browser?.stop()
    rmSync(directory, { recursive: true, force: true })
  })

  it('has no errors and no external requests', () => {
    expect(pageLoad.errors).toEqual([])
    expect(pageLoad.requests.filter((request) => !request.startsWith('data:'))).toEqual([
      `file://${page}`,
    ])
  })

  it('has a timeline for every fault, with every lane', async () => {
    const timelines = await browser.evaluate<
      { title: string; width: number; height: number; lanes: string[] }[]
    >(
      `[...document.querySelectorAll('.fault')].map((section) => { const svg = section.querySelector('svg.timeline'), box = svg.getBoundingClientRect()
        return { title: section.querySelector('h3').textContent, width: box.width, height: box.height, lanes: [...svg.querySelectorAll('g > text:first-child')].map((text) => text.textContent) } })`,
    )

    expect(timelines.map((timeline) => timeline.title)).toEqual(
      report.faults.map((fault) => fault.title),
    )

    for (const [i, timeline] of timelines.entries()) {
      expect(timeline.width).toBeGreaterThan(800)
      expect(timeline.height).toBeGreaterThan(200)
      expect(new Set(timeline.lanes)).toEqual(
        new Set(report.faults[i]?.timeline.lanes.map((lane) => lane.name)),
      )
    }
  })

  it.each(['light', 'dark'] as const)(
    'is readable in %s mode: contrast of at least 4.5 everywhere',
    async (scheme) => {
      await browser.media('screen', scheme)
      expect(await browser.evaluate(findLowContrastScript)).toEqual([])

      const background = await browser.evaluate<string>(
        'getComputedStyle(document.body).backgroundColor',
      )
      expect(background).toBe(scheme === 'light' ? 'rgb(246, 247, 249)' : 'rgb(16, 21, 27)')
    },
  )

  it.each([1280, 1000, 390])(
    'fits into a window of %i pixels without truncated text',
    async (width) => {
      await browser.media('screen', 'light')
      await browser.width(width)
      expect(
        await browser.evaluate<number>('document.documentElement.scrollWidth'),
      ).toBeLessThanOrEqual(width)
      expect(await browser.evaluate(findClippedTextScript)).toEqual([])

      await browser.width(1280)
    },
  )

  it('prints in light colours even in dark mode, with every fault on one page', async () => {
    await browser.media('print', 'dark')
    expect(await browser.evaluate<string>('getComputedStyle(document.body).backgroundColor')).toBe(
      'rgb(255, 255, 255)',
    )
    expect(
      await browser.evaluate<string>(`getComputedStyle(document.querySelector('nav')).display`),
    ).toBe('none')
    expect(await browser.evaluate(findLowContrastScript)).toEqual([])

    const { data } = await browser.call('Page.printToPDF', {
      preferCSSPageSize: true,
      printBackground: true,
    })
    const pdf = Buffer.from(String(data), 'base64').toString('latin1')
    const pages = pdf.match(/\/Type\s*\/Page\b/g)?.length ?? 0

    expect(pages).toBeGreaterThan(report.faults.length / 2)
    expect(pages).toBeLessThanOrEqual(report.faults.length + 8)
  })

  it('does not run scripts in names', async () => {
    const hostileReport = sampleReport({
      change: (plans) =>
        plans.slice(0, 3).map((plan) => ({
          ...plan,
          title: `<img src=x onerror="window.pwned=1"><script>window.pwned=1</script>`,
        })),
    })

    writeFileSync(page, renderHtmlReport(hostileReport))
    const { errors } = await browser.open(`file://${page}`)
    expect(errors).toEqual([])
    expect(await browser.evaluate<string>('typeof window.pwned')).toBe('undefined')
  })
})
