import type { EarlyStatus } from '../../operate/commands/status.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import type { StatusReport } from '../draw/status.js'
import { createNotePrinter } from '../note-printer.js'
import { outputFlag, printStructured } from '../output/format.js'

export const status = defineCommand({
  path: 'status',
  summary: 'Show the state of a cluster',
  about:
    'Connects to every machine at its own address, not through the virtual IP, so it also works while a part of the cluster is down. Marks unknown values as unknown. Shows the diagram as soon as the necessary checks are done, and then adds the advisory checks and the causes of failures. The last line counts all checks.',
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
  readOnly: 'remote',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const operations = await context.load.operations()
    const file = resolveClusterFile(input.args[0], context)
    const { output } = input.flags
    const withoutSetAside = Boolean(input.flags.watch) || output === 'wide' || output === 'name'
    const asJson = output === 'json' || output === 'yaml'
    const isDiagram = !asJson && output !== 'wide' && output !== 'name'
    const draw = await import('../draw/status.js')
    const { stdoutStyle } = await import('../draw/stdout-style.js')

    const readStatus = (showFirstScreen: (lines: string[]) => void): Promise<StatusReport> => {
      const onRequired = (early: EarlyStatus): void =>
        showFirstScreen([
          ...draw.renderFirstScreen(early, stdoutStyle(context)),
          ...(context.out.isTTY ? draw.renderPending(early, stdoutStyle(context)) : []),
        ])

      return operations.status(file, {
        emit: input.flags.watch ? () => {} : createNotePrinter(context),
        signal: context.signal,
        withoutSetAside,
        onRequired: isDiagram ? onRequired : undefined,
      })
    }

    const renderList = (report: StatusReport): string[] =>
      output === 'name'
        ? report.cluster.machines.map((machine) => `machine/${machine.name}`)
        : draw.renderStatusTable(report).trimEnd().split('\n')

    if (input.flags.watch) {
      const { watch } = await import('../watch.js')
      return watch(
        async (preview) => {
          const report = await readStatus(preview)
          if (asJson) return [JSON.stringify(report)]

          return isDiagram ? draw.renderStatus(report, stdoutStyle(context)) : renderList(report)
        },
        {
          context,
          intervalMs: Number(input.flags.interval) * 1000,
          inPlace: context.out.isTTY === true && !asJson && !context.debug,
        },
      )
    }

    const print = (lines: string[]): void => void context.out.write(`${lines.join('\n')}\n`)
    const report = await readStatus(print)
    if (!(await printStructured(report, output, context))) {
      print(isDiagram ? draw.renderConclusion(report, stdoutStyle(context)) : renderList(report))
    }
    return 0
  },
})
