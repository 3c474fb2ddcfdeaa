import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import type { Context } from '../context.js'
import type { StatusReport } from '../draw/status.js'
import { outputFlag, printStructured } from '../output/format.js'

const renderOutput = async (
  snapshot: StatusReport,
  output: unknown,
  context: Context,
): Promise<string[]> => {
  const { renderStatus, renderStatusTable } = await import('../draw/status.js')
  const { stdoutStyle } = await import('../draw/stdout-style.js')
  if (output === 'name') {
    return snapshot.cluster.machines.map((machine) => `machine/${machine.name}`)
  }
  if (output === 'wide') return renderStatusTable(snapshot).trimEnd().split('\n')

  return renderStatus(snapshot, stdoutStyle(context))
}

export const status = defineCommand({
  path: 'status',
  summary: 'Show the state of a cluster',
  about:
    'Connects to every machine at its own address, not through the virtual IP, so it also works while a part of the cluster is down. Marks unknown values as unknown.',
  arguments: [fileArgument],
  flags: [
    outputFlag(
      ['text', 'wide', 'json', 'yaml', 'name'],
      'The diagram, one row per machine, or all facts',
    ),
    { flags: '-w, --watch', about: 'Repeat until Ctrl-C' },
    { flags: '--interval <seconds>', about: 'Interval of --watch', kind: 'seconds', default: 2 },
  ],
  examples: [
    { run: 'quorate status', comment: 'topology and current state' },
    { run: 'quorate status -w', comment: 'watch a failover' },
    {
      run: 'quorate status -o json | jq .observed.virtualIpHolders',
      comment: 'which machine has the virtual IP?',
    },
  ],
  changes: 'Nothing.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const operations = await context.load.operations()
    const file = resolveClusterFile(input.args[0], context)
    const { output } = input.flags
    const withoutSetAside = Boolean(input.flags.watch) || output === 'wide' || output === 'name'
    const readStatus = () =>
      operations.status(file, { emit: () => {}, signal: context.signal, withoutSetAside })

    if (input.flags.watch) {
      const { watch } = await import('../watch.js')
      const asJson = output === 'json' || output === 'yaml'
      return watch(
        async () =>
          asJson
            ? [JSON.stringify(await readStatus())]
            : renderOutput(await readStatus(), output, context),
        {
          context,
          intervalMs: Number(input.flags.interval) * 1000,
          inPlace: context.out.isTTY === true && !asJson && !context.debug,
        },
      )
    }

    const snapshot = await readStatus()
    if (!(await printStructured(snapshot, output, context))) {
      context.out.write(`${(await renderOutput(snapshot, output, context)).join('\n')}\n`)
    }
    return 0
  },
})
