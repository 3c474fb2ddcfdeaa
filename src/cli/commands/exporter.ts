import { problemError } from '../../model/problem.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

/** Parses `ADDRESS:PORT` or `PORT`. As with other exporters, `:PORT` means all addresses. */
const parseListen = (text: string): { host: string; port: number } => {
  const [, host = '127.0.0.1', port] = /^(?:(\[[\da-f:]+\]|[\w.-]*):)?(\d+)$/i.exec(text) ?? []
  if (port !== undefined && Number(port) <= 65535) {
    return { host: host.replace(/[[\]]/g, '') || '0.0.0.0', port: Number(port) }
  }

  throw problemError('invalid-usage', {
    command: 'exporter',
    what: `--listen cannot be "${text}"`,
    remedy: 'write an address and a port, such as --listen 127.0.0.1:8407',
  })
}

export const exporter = defineCommand({
  path: 'exporter',
  summary: 'Serve the checks of a cluster as metrics for Prometheus',
  about:
    'Watches the cluster until it is stopped, and serves /metrics: each check, the holder of the virtual IP, the leaders, how many more failures each layer survives, and drift from the file. A scrape causes no request to the cluster. Values that are unknown or stale are left out. The metrics need no credentials.',
  arguments: [fileArgument],
  flags: [
    {
      flags: '--listen <address>',
      about: 'Address and port; 0.0.0.0:8407 for other computers',
      default: '127.0.0.1:8407',
    },
    { flags: '--no-drift', about: 'Do not compare the cluster with its file' },
  ],
  examples: [
    { run: 'quorate exporter', comment: 'for a Prometheus on this computer' },
    {
      run: 'quorate exporter cluster.yaml --listen 0.0.0.0:8407',
      comment: 'for a Prometheus elsewhere',
    },
  ],
  changes: 'Nothing.',
  exits: [1, 130],
  run: async (input, context) => {
    const { host, port } = parseListen(String(input.flags.listen))
    const [{ watchAndServe }, { serveExporter }, { getLockPath }] = await Promise.all([
      import('../serving.js'),
      import('../../dashboard/exporter/exporter.js'),
      import('../../operate/state/state.js'),
    ])

    return watchAndServe(
      resolveClusterFile(input.args[0], context),
      context,
      { drift: input.flags.drift !== false },
      async (watcher) => {
        const { name } = watcher.current().cluster
        const server = await serveExporter(
          { current: () => watcher.current(), lock: getLockPath(name, watcher.state.providerName) },
          host,
          port,
        )

        context.out.write(`${server.origin}/metrics\n`)
        if (!context.quiet) context.err.write(`Serving the metrics of ${name} until Ctrl-C.\n`)
        return server
      },
    )
  },
})
