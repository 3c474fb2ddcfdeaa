import type { DrillSelection } from '../../drill/plan-drill.js'
import { throwIfProblems } from '../../model/problem.js'
import type { Drilled } from '../../operate/commands/drill.js'
import { promptForClusterName, yesFlag } from '../ask-name.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { type CommandInput, defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { outputFlag, printStructured } from '../output/format.js'
import { parseProbeFlag, probeFlag } from '../probe-flag.js'

const parseSelection = ({ flags }: CommandInput): DrillSelection => ({
  profile: flags.quick ? 'quick' : 'full',
  ...(typeof flags.only === 'string'
    ? {
        only: flags.only
          .split(',')
          .map((name) => name.trim())
          .filter(Boolean),
      }
    : {}),
  ...(flags.loseQuorum ? { loseQuorum: true } : {}),
  ...(typeof flags.zone === 'string' ? { zone: flags.zone } : {}),
  ...(typeof flags.repeat === 'number' ? { repeat: Math.max(1, flags.repeat) } : {}),
})

const listFaults = async (
  file: string | undefined,
  input: CommandInput,
  context: Context,
): Promise<number> => {
  const [operations, { formatTable }, { formatSkippedFaults }, { formatMs }] = await Promise.all([
    context.load.operations(),
    import('../output/table.js'),
    import('../../drill/report/skipped-faults.js'),
    import('../../drill/report/format.js'),
  ])

  const { plan, cluster } = await operations.planFaults(file, parseSelection(input), {
    emit: () => {},
    signal: context.signal,
    dryRun: context.dryRun,
  })

  const listing = {
    cluster: cluster.name,
    faults: plan.steps.map((step) => step.planned),
    leftOut: plan.leftOut,
  }
  if (await printStructured(listing, input.flags.output, context)) return 0

  const seconds = plan.steps.reduce((sum, { spec }) => sum + spec.holdMs + spec.settleMs, 0) / 1000
  const rows = plan.steps.map(({ spec, planned: { id, category, control, role, predicted } }) => [
    id,
    control ? `control, ${control}` : category,
    role,
    predicted.worstMs === null ? 'no bound' : formatMs(predicted.worstMs),
    spec.title,
  ])

  context.out.write(formatTable(['FAULT', 'KIND', 'VICTIM', 'PREDICTED', 'WHAT'], rows))
  context.out.write(
    `\n${rows.length} faults, active for ${Math.round(seconds / 60)} minutes in total. The recovery after each fault takes additional time.\n`,
  )
  for (const line of formatSkippedFaults(plan.leftOut)) context.out.write(`left out: ${line}\n`)

  return 0
}

/**
 * On hosts, shows what the drill will do and prompts for the cluster name. Returns undefined in a
 * lab, or if the user enters none.
 */
const confirmOnHosts = async (
  file: string | undefined,
  input: CommandInput,
  context: Context,
): Promise<string | undefined> => {
  const [operations, { renderDrillWarning }] = await Promise.all([
    context.load.operations(),
    import('../draw/drill-warning.js'),
  ])
  const { cluster, lab, plan } = await operations.planFaults(file, parseSelection(input), {
    emit: () => {},
    signal: context.signal,
  })

  return lab ? undefined : promptForClusterName(renderDrillWarning(cluster, plan), input, context)
}

const startDrill = async (
  file: string | undefined,
  confirmation: string | undefined,
  input: CommandInput,
  context: Context,
): Promise<Drilled> => {
  const [{ withProgress }, operations] = await Promise.all([
    import('../progress/stream.js'),
    context.load.operations(),
  ])

  const { output, out, seed, forceUnhealthy, compare } = input.flags
  return withProgress('drill', context, output, (run) =>
    operations.drill(file, {
      ...run,
      signal: context.signal,
      select: parseSelection(input),
      ...parseProbeFlag(input),
      ...(typeof out === 'string' ? { out } : {}),
      ...(typeof seed === 'number' ? { seed } : {}),
      ...(confirmation === undefined ? {} : { confirm: confirmation }),
      ...(forceUnhealthy ? { force: true } : {}),
      ...(typeof compare === 'string' ? { compare } : {}),
    }),
  )
}

/** Lists the faults, and then throws the refusals of the drill. */
const previewDrill = async (
  file: string | undefined,
  input: CommandInput,
  context: Context,
): Promise<number> => {
  const { catchDryRun } = await import('../../operate/change/dry-run.js')
  await listFaults(file, input, context)

  const plan = await catchDryRun(startDrill(file, input.flags.yes?.toString(), input, context))
  throwIfProblems(plan.refusals ?? [])
  return 0
}

export const drill = defineCommand({
  path: 'drill',
  summary: 'Inject faults into a running cluster and measure the outage',
  about:
    'Injects one fault at a time, for example on the current etcd leader or on the machine with the virtual IP, reverts it, and waits until all checks pass again. Meanwhile it measures client requests and writes data. At the end, every acknowledged write must exist on every API server and etcd member. A timer on the machine reverts each fault even if quorate is killed. On existing hosts, it first shows what it will do and asks. It leaves out the faults that the cluster cannot survive, that harm applications, or that may need a repair by hand, unless --only names them.',
  arguments: [fileArgument],
  flags: [
    { flags: '--list', about: 'List the faults and the predicted outage of each; inject nothing' },
    { flags: '--dry-run', about: 'Like --list, but fail if the drill would be refused' },
    { flags: '--quick', about: 'Only a few faults of each kind; takes some minutes' },
    {
      flags: '--only <faults>',
      about:
        'Only these faults or categories (process, network, machine, storage, overload), comma-separated; control experiments always run',
    },
    probeFlag,
    { flags: '--zone <name>', about: 'Limit faults of whole zones to this zone' },
    { flags: '--repeat <count>', about: 'Repeat each fault this many times', kind: 'count' },
    {
      flags: '--seed <number>',
      about: 'Seed for random choices, to repeat the same drill',
      kind: 'count',
    },
    {
      flags: '--out <directory>',
      about: 'Run directory; default: a new one in the state directory, which `quorate down` keeps',
    },
    { flags: '--compare <directory>', about: 'Run directory of an earlier drill to compare with' },
    { ...yesFlag, alias: '--confirm' },
    {
      flags: '--lose-quorum',
      about:
        'On hosts, also run the control experiment that stops all writes of the cluster for ten seconds',
    },
    {
      flags: '--force-unhealthy',
      about: 'Start even if checks fail; on hosts, without the faults that need what has failed',
    },
    outputFlag(
      ['text', 'wide', 'json', 'yaml', 'events'],
      'The verdict, every fault, the report as data, or print events as JSON lines',
    ),
  ],
  examples: [
    { run: 'quorate drill --list', comment: 'faults and predicted outages' },
    { run: 'quorate drill --quick', comment: 'nine faults in a few minutes' },
    {
      run: 'quorate drill --quick --probe http://web.default.svc/',
      comment: 'also measure the Service web',
    },
    { run: 'quorate drill', comment: 'all faults, with an HTML report' },
    {
      run: 'quorate drill --only etcd-leader-kill,holder-power --repeat 5',
      comment: 'repeat two faults',
    },
    { run: 'quorate drill prod.yaml --only process --yes prod', comment: 'on existing hosts' },
  ],
  changes:
    'Injects one fault at a time and reverts it. Records everything in the run directory. Creates a namespace quorate-drill-... in the cluster and deletes it. On the machine of a fault, creates a directory and systemd units for the revert, and removes them.',
  exits: [0, 1, 2, 4, 5, 130],
  run: async (input, context) => {
    const file = resolveClusterFile(input.args[0], context)
    if (input.flags.list) return listFaults(file, input, context)
    if (context.dryRun) return previewDrill(file, input, context)

    const [{ stdoutStyle }, { renderDrillSummary }, { getDrillExitStatus }] = await Promise.all([
      import('../draw/stdout-style.js'),
      import('../draw/drill-summary.js'),
      import('../../drill/report/verdict.js'),
    ])

    // The prompt must come before the live view uses the terminal.
    const confirmation = await confirmOnHosts(file, input, context)
    const result = await startDrill(file, confirmation, input, context)

    const { output } = input.flags
    if (output !== 'events' && !(await printStructured(result.report, output, context))) {
      const options = {
        wide: output === 'wide',
        html: result.files.html,
        leftOut: result.head.leftOut,
        isProblemShown: true,
      }

      context.out.write(`${renderDrillSummary(result, stdoutStyle(context), options).join('\n')}\n`)
    }

    if (result.problem) {
      const { renderProblems } = await import('../problems.js')
      context.err.write(renderProblems([result.problem], context.errPalette, () => undefined))
    }

    return result.complete ? getDrillExitStatus(result.report) : 4
  },
})
