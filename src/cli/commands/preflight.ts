import { requireClusterFile, requiredFileArgument } from '../cluster-file.js'
import { defineCommand, type FlagSpec } from '../command.js'
import { formatElapsed } from '../duration.js'
import { outputFlag, printStructured } from '../output/format.js'

export const untestedFlag: FlagSpec = {
  flags: '--allow-untested-os',
  about: 'Accept any operating system on the hosts, and SELinux in enforcing mode',
}

export const preflight = defineCommand({
  path: 'preflight',
  summary: 'Check whether existing hosts can become a cluster',
  about:
    'Inspects all hosts in the file: operating system, CPU, memory, disk latency, ports, clocks, name servers, the network between them, and conflicting software. quorate apply runs the same checks before it changes a new host, and stops if there is an error. Skips hosts that already belong to the cluster.',
  arguments: [requiredFileArgument],
  flags: [
    outputFlag(['text', 'json', 'yaml'], 'A table with the problems, or all facts'),
    untestedFlag,
  ],
  examples: [
    {
      run: 'quorate preflight prod.yaml',
      comment: 'before the first apply, or before a host is added',
    },
    { run: 'quorate preflight prod.yaml -o json', comment: 'all facts of each host' },
  ],
  changes:
    'Nothing. For a few seconds, the hosts listen on the ports of the cluster and exchange test packets, and hosts with etcd write to a temporary file.',
  exits: [0, 1, 4, 5, 130],
  run: async (input, context) => {
    const file = requireClusterFile(input.args[0], context, 'preflight')
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const allowUntestedOs = input.flags.allowUntestedOs === true
    const result = await withProgress('preflight', context, undefined, (run) =>
      operations.preflight(file, { ...run, signal: context.signal, allowUntestedOs }),
    )

    const errorCount = result.problems.filter((problem) => problem.severity === 'error').length
    if (!(await printStructured(result, input.flags.output, context))) {
      const [{ renderHostTable }, { renderProblems }, { plural }] = await Promise.all([
        import('../draw/hosts.js'),
        import('../problems.js'),
        import('../../drill/report/format.js'),
      ])

      context.out.write(renderHostTable(result.hosts))
      if (result.problems.length > 0) {
        context.out.write(
          `\n${renderProblems(result.problems, context.outPalette, () => undefined)}`,
        )
      }

      const warningCount = result.problems.length - errorCount
      const verdict = errorCount === 0 ? 'The hosts are ready' : plural(errorCount, 'error')
      context.out.write(
        `\n${verdict}${warningCount > 0 ? `, ${plural(warningCount, 'warning')}` : ''} (${formatElapsed(result.ms)}).\n`,
      )
    }

    return errorCount === 0 ? 0 : 4
  },
})
