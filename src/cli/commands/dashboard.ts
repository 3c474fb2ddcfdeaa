import { problemError } from '../../model/problem.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const dashboard = defineCommand({
  path: 'dashboard',
  summary: 'Open a live page of a cluster in the browser',
  about:
    'Shows the topology with the virtual IP and the leaders, the checks, what goes down if a machine or a zone fails, a running change or drill, earlier drill reports, and what is due soon. The page only reads. It listens on 127.0.0.1, and its address contains a secret that changes with every start.',
  arguments: [fileArgument],
  flags: [
    { flags: '--no-open', about: 'Only print the address' },
    { flags: '--port <port>', about: 'Port on 127.0.0.1; default: any free port', kind: 'count' },
  ],
  examples: [
    {
      run: 'quorate dashboard',
      comment: 'watch a change or a drill that runs in another terminal',
    },
    { run: 'quorate dashboard --no-open --port 8400', comment: 'on a server, for an SSH tunnel' },
  ],
  changes: 'Nothing.',
  exits: [1, 130],
  run: async (input, context) => {
    const port = Number(input.flags.port ?? 0)
    if (port > 65535) {
      throw problemError('invalid-usage', {
        command: 'dashboard',
        what: `--port cannot be ${port}`,
        remedy: 'use a port up to 65535',
      })
    }

    const [
      { watchAndServe },
      { openBrowser },
      { serveDashboard },
      { followViews },
      { getDrillsDir, getJournalPath, getLockPath },
    ] = await Promise.all([
      import('../serving.js'),
      import('../open-browser.js'),
      import('../../dashboard/server/serve.js'),
      import('../../dashboard/server/views.js'),
      import('../../operate/state/state.js'),
    ])

    const log = (text: string): unknown => context.quiet || context.err.write(`${text}\n`)
    return watchAndServe(
      resolveClusterFile(input.args[0], context),
      context,
      { drift: true, impact: true },
      async (watcher, stopSignal) => {
        const { name } = watcher.current().cluster
        const { providerName } = watcher.state
        const files = {
          journal: getJournalPath(name, providerName),
          lock: getLockPath(name, providerName),
          drills: getDrillsDir(name, providerName),
        }

        const server = await serveDashboard({
          source: await followViews(watcher, files, stopSignal),
          port,
          reportsDir: files.drills,
        })

        context.out.write(`${server.url}\n`)
        log(`Serving the dashboard of ${name} until Ctrl-C.`)

        const listenPort = new URL(server.url).port
        const manualHint = `Open the address yourself. From another computer, first run: ssh -N -L ${listenPort}:127.0.0.1:${listenPort} USER@THIS-COMPUTER`
        if (input.flags.open !== false) {
          openBrowser(server.oneTimeUrl, context.env, (reason) =>
            log(`No browser was opened: ${reason}.\n${manualHint}`),
          )
        }

        return server
      },
    )
  },
})
