// Runs `quorate drill`: plans it, shows the plan, asks for the confirmation, and prints the result.

import { createManualSwitch, type PowerSwitch } from '../drill/faults/power/power-switch.js'
import { faultTable } from '../drill/faults/table.js'
import { type DrillSelection, listReplicaLosses } from '../drill/plan-drill.js'
import { getDrillExitStatus } from '../drill/report/verdict.js'
import type { Emit } from '../model/event.js'
import { problemError, throwIfProblems } from '../model/problem.js'
import { catchDryRun } from '../operate/change/dry-run.js'
import type { KubeconfigDrillRequest } from '../operate/commands/drill-kubeconfig.js'
import type { Drilled, DrillPreview } from '../operate/commands/drill-request.js'
import { isInteractive, promptForClusterName } from './ask-name.js'
import { resolveClusterFile } from './cluster-file.js'
import type { CommandInput } from './command.js'
import type { Context } from './context.js'
import { renderFaultList } from './draw/drill-list.js'
import { renderDrillSummary } from './draw/drill-summary.js'
import { renderDrillWarning } from './draw/drill-warning.js'
import { stdoutStyle } from './draw/stdout-style.js'
import { parseKubeconfigFlags } from './kubeconfig-flags.js'
import { createNotePrinter } from './note-printer.js'
import { printStructured } from './output/format.js'
import { parseProbeFlag } from './probe-flag.js'
import { renderProblems } from './problems.js'
import { withProgress } from './progress/stream.js'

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

const toMs = (seconds: unknown): number | undefined =>
  typeof seconds === 'number' ? seconds * 1000 : undefined

const parseRequest = (
  input: CommandInput,
  { signal, dryRun }: Context,
): Omit<KubeconfigDrillRequest, 'emit' | 'listen'> => {
  const { out, seed, forceUnhealthy, compare, probeImage, maxApiOutage, maxApplicationOutage } =
    input.flags

  return {
    signal,
    dryRun,
    select: parseSelection(input),
    ...parseProbeFlag(input),
    probeImage: probeImage?.toString(),
    maxApiOutageMs: toMs(maxApiOutage),
    maxApplicationOutageMs: toMs(maxApplicationOutage),
    ...(typeof out === 'string' ? { out } : {}),
    ...(typeof seed === 'number' ? { seed } : {}),
    ...(forceUnhealthy ? { force: true } : {}),
    ...(typeof compare === 'string' ? { compare } : {}),
  }
}

/** Whether the operator wants power faults, and sees the progress that asks to pull the plug. */
const canAskForPower = (input: CommandInput, context: Context): boolean => {
  const { only = [] } = parseSelection(input)
  const namesPowerFault = faultTable.some(
    ({ id, mechanism }) => mechanism.kind === 'power' && only.includes(id),
  )
  const seesProgress = isInteractive(context) && !context.quiet && input.flags.output !== 'events'

  return seesProgress && (namesPowerFault || input.flags.kubeconfig !== undefined)
}

const usageError = (what: string, remedy: string): Error =>
  problemError('invalid-usage', { command: 'drill', what, remedy })

const printFaults = async (
  preview: DrillPreview,
  { flags }: CommandInput,
  context: Context,
): Promise<void> => {
  const { cluster, plan, impacts } = preview
  const listing = {
    cluster: cluster.name,
    faults: plan.steps.map((step) => step.planned),
    leftOut: plan.leftOut,
    ...(impacts ? { impacts } : {}),
  }

  if (!(await printStructured(listing, flags.output, context)))
    context.out.write(renderFaultList(preview))
}

/** Returns the exit status. */
const printResult = async (
  result: Drilled,
  { flags: { output } }: CommandInput,
  context: Context,
): Promise<number> => {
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
    context.err.write(renderProblems([result.problem], context.errPalette, () => undefined))
  }

  return result.complete ? getDrillExitStatus(result.report) : 4
}

/** `commands` is the switch of `--power-off` and `--power-on`. Returns the exit status. */
export const runDrillCommand = async (
  input: CommandInput,
  context: Context,
  commands: PowerSwitch | undefined,
): Promise<number> => {
  const source = parseKubeconfigFlags(input, 'drill')
  const file = resolveClusterFile(input.args[0], context)
  const request = parseRequest(input, context)
  const operations = await context.load.operations()

  const isManual = !commands && canAskForPower(input, context)
  if (source && !commands && !isManual && !input.flags.list) {
    throw usageError(
      'with only a kubeconfig, a drill has to turn machines off',
      'add --power-off COMMAND and --power-on COMMAND, or run it in a terminal to pull the plug yourself',
    )
  }

  const getSwitch = (emit: Emit): PowerSwitch | undefined =>
    isManual ? createManualSwitch(emit) : commands
  const previewRequest = { ...request, emit: () => {}, powerSwitch: getSwitch(() => {}) }
  const preview = source
    ? await operations.planKubeconfigFaults(source, {
        ...previewRequest,
        emit: createNotePrinter(context),
      })
    : await operations.planFaults(file, request.select, previewRequest)
  if (preview.lab && commands) {
    throw usageError(
      'a lab has its own power switch',
      'remove --power-off and --power-on, or add --kubeconfig',
    )
  }

  const confirmedLosses = listReplicaLosses(preview.plan)
  const start = (confirm: string | undefined): Promise<Drilled> =>
    withProgress('drill', context, input.flags.output, (run) => {
      const powerSwitch = preview.lab ? undefined : getSwitch(run.emit)
      const options = {
        ...request,
        ...run,
        powerSwitch,
        confirmedLosses,
        ...(confirm === undefined ? {} : { confirm }),
      }
      return source ? operations.drillKubeconfig(source, options) : operations.drill(file, options)
    })

  if (input.flags.list || context.dryRun) await printFaults(preview, input, context)
  if (input.flags.list) return 0

  if (context.dryRun) {
    const { refusals = [] } = await catchDryRun(start(input.flags.yes?.toString()))
    throwIfProblems(refusals)
    return 0
  }

  // The prompt must come before the live view uses the terminal.
  const confirmation = preview.lab
    ? undefined
    : await promptForClusterName(
        renderDrillWarning(preview.cluster, preview.plan, { ...preview, limits: request }),
        input,
        context,
      )

  return printResult(await start(confirmation), input, context)
}
