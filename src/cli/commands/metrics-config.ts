import { resolve } from 'node:path'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const metricsConfig = defineCommand({
  path: 'metrics config',
  summary: 'Write the scrape configuration, alert rules and a Grafana dashboard',
  about:
    'Writes files for a Prometheus outside of the cluster, and objects for kube-prometheus. The cluster needs spec.metrics, or a running quorate exporter. One file is a token that may read the metrics of the API servers: keep it secret. Run the command again after you add or remove machines, or replace the certificate authorities.',
  arguments: [fileArgument],
  flags: [
    { flags: '--out <directory>', about: 'Directory for the files', default: 'monitoring' },
    { flags: '--exporter <host:port>', about: 'Also scrape quorate exporter at this address' },
    {
      flags: '--runbook-url <url>',
      about:
        'Where you publish docs/reference/codes.md, for the links of alerts. Default: the file on this computer',
    },
    outputFlag(['text', 'json', 'yaml'], 'The files that were written'),
  ],
  examples: [
    { run: 'quorate metrics config --out monitoring', comment: 'for a cluster with spec.metrics' },
    {
      run: 'quorate metrics config prod --exporter 127.0.0.1:8407',
      comment: 'with alerts on all checks, also for an observed cluster',
    },
  ],
  changes: 'Nothing in the cluster. Replaces the files that it wrote before.',
  exits: [0, 1, 2, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations, { formatTable }] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
      import('../output/table.js'),
    ])

    const { output, out, exporter, runbookUrl } = input.flags as Record<string, string | undefined>
    const file = resolveClusterFile(input.args[0], context)
    const request = { out: resolve(context.cwd, String(out)), exporter, runbookUrl }
    const result = await withProgress('metrics config', context, output, ({ emit }) =>
      operations.metricsConfig(file, request, { emit, signal: context.signal }),
    )
    if (await printStructured(result, output, context)) return 0

    const rows = [...result.files].map(({ name, about }) => [name, about])
    context.out.write(
      `Wrote the files for ${result.cluster} to ${result.folder}\n\n${formatTable(['FILE', 'CONTENT'], rows)}`,
    )
    context.err.write(
      '\nNext: start Prometheus with prometheus.yml, or copy its scrape_configs and rule_files to your own.\n',
    )

    return 0
  },
})
