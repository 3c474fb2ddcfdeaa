import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Hono } from 'hono'
import { compress } from 'hono/compress'
import { packageFile } from '../../package.js'
import { listen } from '../listen.js'
import { generateUrlSecret, guards, matchesSecret, reportPolicy } from './guards.js'
import { readReportPage } from './reports.js'
import { createViewStream } from './stream.js'
import type { ViewSource } from './views.js'

export interface DashboardOptions {
  source: ViewSource
  /** 0 = any free port. */
  port: number
  /** The directory that contains the drill reports. */
  reportsDir?: string
  /** The directory with app.js and app.css. */
  pageDir?: string
}

export interface Dashboard {
  /** The URL of the page, including the secret. */
  url: string
  /**
   * Creates a URL that redirects to the page once, within a minute. Use it to launch a browser,
   * because other users can read the browser's command line.
   */
  oneTimeUrl(): string
  close(): Promise<void>
}

const ticketLifetimeMs = 60_000

const indexHtml = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="color-scheme" content="light dark"><title>quorate</title><link rel="icon" href="data:,">
<link rel="stylesheet" href="app.css"><script type="module" src="app.js"></script></head>
<body><div id="app"></div><noscript>This page needs JavaScript. In a terminal, use quorate status --watch.</noscript></body></html>
`

/** Serves the dashboard on 127.0.0.1, under a new secret. Throws the errors of `listen`. */
export const serveDashboard = async ({
  source,
  port,
  reportsDir,
  pageDir = packageFile('dist/page'),
}: DashboardOptions): Promise<Dashboard> => {
  // Read the assets at startup: upgrading quorate can replace them with a page that does not match
  // this server.
  const script = await readFile(join(pageDir, 'app.js'), 'utf8')
  const style = await readFile(join(pageDir, 'app.css'), 'utf8')
  const secret = generateUrlSecret()
  let ticket: { text: string; untilMs: number } | undefined

  const app = new Hono()
  app.use(guards)
  app.notFound((context) =>
    context.text(
      'Use the address that quorate dashboard printed. It changes with every start.\n',
      404,
    ),
  )

  app.get('/open/:ticket', (context) => {
    if (!ticket || performance.now() > ticket.untilMs) return context.notFound()
    if (!matchesSecret(context.req.param('ticket'), ticket.text)) return context.notFound()

    ticket = undefined
    return context.redirect(`/${secret}/`)
  })

  // Every route below requires the secret as the first path segment.
  app.use(async (context, next) => {
    const firstSegment = context.req.path.split('/')[1] ?? ''
    return matchesSecret(firstSegment, secret) ? next() : context.notFound()
  })

  app.get('/:secret/events', (context) =>
    context.body(createViewStream(source), 200, { 'Content-Type': 'text/event-stream' }),
  )
  app.use(compress())
  app.get('/:secret', (context) => context.redirect(`/${secret}/`))
  app.get('/:secret/', (context) => context.html(indexHtml))

  app.get('/:secret/app.js', (context) =>
    context.body(script, 200, { 'Content-Type': 'text/javascript; charset=utf-8' }),
  )
  app.get('/:secret/app.css', (context) =>
    context.body(style, 200, { 'Content-Type': 'text/css; charset=utf-8' }),
  )

  app.get('/:secret/reports/:id', async (context) => {
    const page = reportsDir && (await readReportPage(reportsDir, context.req.param('id')))
    return page
      ? context.html(page, 200, { 'Content-Security-Policy': reportPolicy })
      : context.text('There is no such report.\n', 404)
  })

  const { origin, close } = await listen(app, '127.0.0.1', port, '--port')
  return {
    url: `${origin}/${secret}/`,
    oneTimeUrl: () => {
      ticket = { text: generateUrlSecret(), untilMs: performance.now() + ticketLifetimeMs }
      return `${origin}/open/${ticket.text}`
    },
    close,
  }
}
