import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'

/** Starts the binary in CHROMIUM, or else the first Chromium on PATH. */
export const startBrowser = (): Promise<Browser> => {
  const directories = (process.env.PATH ?? '').split(delimiter)
  const candidatePaths = ['chromium', 'chromium-browser', 'google-chrome'].flatMap((name) =>
    directories.map((directory) => join(directory, name)),
  )
  const executablePath = process.env.CHROMIUM ?? candidatePaths.find((path) => existsSync(path))
  if (executablePath === undefined) {
    throw new Error(
      'Chromium is missing: run apt-get install chromium, or set CHROMIUM to its path',
    )
  }

  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
  ]

  return chromium.launch({ executablePath, args })
}

/** Opens a page, and records its requests, console messages and errors. */
export const openPage = async (
  browser: Browser,
  url: string,
): Promise<{ page: Page; requests: string[]; complaints: string[] }> => {
  const page = await browser.newPage({
    locale: 'en-US',
    viewport: { width: 1280, height: 800 },
    permissions: ['clipboard-read', 'clipboard-write'],
  })

  const [requests, complaints]: [string[], string[]] = [[], []]
  page.on('request', (request) => requests.push(request.url()))
  page.on('console', (message) => complaints.push(message.text()))
  page.on('pageerror', (error) => complaints.push(error.message))
  await page.goto(url)
  await page.locator('svg.map').waitFor()

  return { page, requests, complaints }
}

/** The machines that the drawing shows with this attribute: `data-holds`, or `data-mark=bad`. */
export const listDrawnMachines = (page: Page, attribute: string): Promise<(string | null)[]> =>
  page
    .locator(`svg.map [${attribute}]`)
    .evaluateAll((elements) => elements.map((element) => element.getAttribute('data-machine')))
