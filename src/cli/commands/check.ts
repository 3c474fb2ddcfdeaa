import { isEvaluated } from '../../model/check.js'
import { problemError } from '../../model/problem.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { type CommandInput, defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { createNotePrinter } from '../note-printer.js'
import { outputFlag, printStructured } from '../output/format.js'

const checkCis = async (
  { args, flags: { output, watch } }: CommandInput,
  context: Context,
): Promise<number> => {
  if (watch) {
    throw problemError('invalid-usage', {
      command: 'check',
      what: '--cis does not repeat',
      remedy: 'leave out --watch',
    })
  }

  const [operations, { stdoutStyle }, { renderCisReport, isUnmetControl }] = await Promise.all([
    context.load.operations(),
    import('../draw/stdout-style.js'),
    import('../draw/cis.js'),
  ])

  const report = await operations.checkCis(resolveClusterFile(args[0], context), {
    emit: () => {},
    signal: context.signal,
  })
  const unmetControls = report.controls.filter(isUnmetControl)

  if (!(await printStructured(report, output, context))) {
    const lines =
      output === 'name'
        ? unmetControls.map(({ id }) => `control/${id}`)
        : renderCisReport(report, stdoutStyle(context))
    for (const line of lines) context.out.write(`${line}\n`)
  }

  return unmetControls.length > 0 ? 4 : 0
}

export const check = defineCommand({
  path: 'check',
  summary: 'Check the health of a running cluster',
  about:
    'Runs about fifty checks, for example: all etcd members agree on one leader, exactly one machine has the virtual IP, a pod on each worker can reach a Service. Each result is true, false or unknown and shows what was observed. The command succeeds only if all checks are true. It repeats a failed check after one second before it reports it. In a cluster that quorate only observes, checks that need its test pods or files are not applicable, and do not count.',
  arguments: [fileArgument],
  flags: [
    outputFlag(
      ['text', 'wide', 'json', 'yaml', 'name'],
      'Failed checks and a summary, all checks, or data',
    ),
    { flags: '-w, --watch', about: 'Repeat until Ctrl-C' },
    { flags: '--interval <seconds>', about: 'Interval of --watch', kind: 'seconds', default: 5 },
    {
      flags: '--cis',
      about:
        'Compare the cluster with the CIS Kubernetes Benchmark instead, with evidence from the machines',
    },
  ],
  examples: [
    { run: 'quorate check', comment: 'is the cluster healthy?' },
    { run: 'quorate check -o wide', comment: 'every check with what was observed' },
    { run: 'quorate check -o name', comment: 'only the names of failed checks' },
    { run: 'quorate check --cis', comment: 'which security controls does the cluster meet?' },
  ],
  changes: 'Nothing. Some checks send objects to the API as a dry run.',
  readOnly: 'remote',
  exits: [0, 1, 4, 5, 130],
  run: async (input, context) => {
    if (input.flags.cis) return checkCis(input, context)

    const [
      operations,
      { stdoutStyle },
      { renderFailedChecks, renderChecksSummary, renderNotApplicable },
      { formatTable },
    ] = await Promise.all([
      context.load.operations(),
      import('../draw/stdout-style.js'),
      import('../draw/checks.js'),
      import('../output/table.js'),
    ])

    const file = resolveClusterFile(input.args[0], context)
    const { output } = input.flags
    const emit = input.flags.watch ? () => {} : createNotePrinter(context)
    const runChecks = () => operations.check(file, { emit, signal: context.signal })

    const renderResults = (allResults: Awaited<ReturnType<typeof runChecks>>): string[] => {
      const results = allResults.filter(isEvaluated)
      const skipped = allResults.flatMap((result) => (isEvaluated(result) ? [] : [result]))
      const failed = results.filter((result) => result.verdict !== 'True')
      if (output === 'name') return failed.map((result) => `claim/${result.id}`)

      const rows = results.map((result) => [
        result.id,
        result.verdict,
        result.machine,
        [result.evidence, ...(result.notes ?? [])].join('; '),
      ])

      rows.push(...skipped.map((result) => [result.id, result.verdict, undefined, result.evidence]))
      if (output === 'wide') {
        return formatTable(['NAME', 'STATUS', 'MACHINE', 'EVIDENCE'], rows).trimEnd().split('\n')
      }

      return [
        ...renderFailedChecks(results, stdoutStyle(context)),
        renderChecksSummary(results, stdoutStyle(context)),
        ...renderNotApplicable(skipped, stdoutStyle(context)),
      ]
    }

    if (input.flags.watch) {
      const { watch } = await import('../watch.js')
      const asJson = output === 'json' || output === 'yaml'
      return watch(
        async () =>
          asJson ? [JSON.stringify(await runChecks())] : renderResults(await runChecks()),
        {
          context,
          intervalMs: Number(input.flags.interval) * 1000,
          inPlace: context.out.isTTY === true && !asJson && !context.debug,
        },
      )
    }

    const results = await runChecks()
    if (!(await printStructured(results, output, context))) {
      const text = renderResults(results).join('\n')
      if (text) context.out.write(`${text}\n`)
    }

    return results.filter(isEvaluated).every((result) => result.verdict === 'True') ? 0 : 4
  },
})
