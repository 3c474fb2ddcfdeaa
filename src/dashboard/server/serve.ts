import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Hono } from 'hono'
import { compress } from 'hono/compress'
import { packageFile } from '../../package.js'
import { listen } from '../listen.js'
import { guards, isSecret, newSecret, reportPolicy } from './guards.js'
import { readReportPage } from './reports.js'
import { viewStream } from './stream.js'
import type { ViewSource } from './views.js'

export interface DashboardOptions {
  source: ViewSource
  /** 0 = any free port. */
  port: number
  /** The directory of the drills. */
  reportsDir?: string
  /** The directory with app.js and app.css. */
  pageDir?: string
}

export interface Dashboard {
  /** The address of the page, with the secret. */
  url: string
  /**
   * An address that leads to the page once, within a minute. It is for the command line of a
   * browser, which other users can read.
   */
  oneTimeUrl(): string
  close(): Promise<void>
}

const ticketMs = 60_000

const shell = `<!doctype html>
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
  // They are read now, because an update of quorate can replace them with a page for another
  // server.
  const script = await readFile(join(pageDir, 'app.js'), 'utf8')
  const style = await readFile(join(pageDir, 'app.css'), 'utf8')
  const secret = newSecret()
  let ticket: { text: string; untilMs: number } | undefined

  const app = new Hono()
  app.use(guards)
  app.notFound((c) =>
    c.text('Use the address that quorate dashboard printed. It changes with every start.\n', 404),
  )

  app.get('/open/:ticket', (c) => {
    if (
      !ticket ||
      performance.now() > ticket.untilMs ||
      !isSecret(c.req.param('ticket'), ticket.text)
    ) {
      return c.notFound()
    }

    ticket = undefined
    return c.redirect(`/${secret}/`)
  })

  app.use(async (c, next) =>
    isSecret(c.req.path.split('/')[1] ?? '', secret) ? next() : c.notFound(),
  )
  app.get('/:secret/events', (c) =>
    c.body(viewStream(source), 200, { 'Content-Type': 'text/event-stream' }),
  )
  app.use(compress())
  app.get('/:secret', (c) => c.redirect(`/${secret}/`))
  app.get('/:secret/', (c) => c.html(shell))

  app.get('/:secret/app.js', (c) =>
    c.body(script, 200, { 'Content-Type': 'text/javascript; charset=utf-8' }),
  )
  app.get('/:secret/app.css', (c) =>
    c.body(style, 200, { 'Content-Type': 'text/css; charset=utf-8' }),
  )

  app.get('/:secret/reports/:id', async (c) => {
    const page = reportsDir && (await readReportPage(reportsDir, c.req.param('id')))
    return page
      ? c.html(page, 200, { 'Content-Security-Policy': reportPolicy })
      : c.text('There is no such report.\n', 404)
  })

  const { origin, close } = await listen(app, '127.0.0.1', port, '--port')
  return {
    url: `${origin}/${secret}/`,
    oneTimeUrl: () => {
      ticket = { text: newSecret(), untilMs: performance.now() + ticketMs }
      return `${origin}/open/${ticket.text}`
    },
    close,
  }
}
