import type { Plan } from '../model/plan.js'
import type { FlagSpec, Given } from './command.js'
import type { Context } from './context.js'
import { outputFlag, printStructured } from './output/format.js'
import { acceptLossFlag, overwriteFlag, permissionsOf } from './permission-flags.js'
import type { ApplyOptions, ApplyResult, MachineChange, Operations } from './verbs.js'

export const dryRunFlag: FlagSpec = {
  flags: '--dry-run',
  about: 'Only show the steps and their order',
}

export const applyFlags: readonly FlagSpec[] = [
  outputFlag(['text', 'json', 'yaml', 'events'], 'The result, or print events as JSON lines'),
  {
    flags: '--source <kind>',
    about:
      'Source of the components if they are not in the cache: auto, modules (compile with Go), releases (download)',
    choices: ['auto', 'modules', 'releases'],
    default: 'auto',
  },
  overwriteFlag,
  acceptLossFlag,
  dryRunFlag,
]

export const goneFlag: FlagSpec = {
  flags: '--gone <machines>',
  about:
    'Removed machines that no longer exist, comma-separated; necessary if another host has their address and refuses the login',
}

export const goneOf = ({ flags: { gone } }: Given): string[] =>
  typeof gone === 'string' ? gone.split(',') : []

/**
 * Runs a command that applies a cluster file, such as `up` or `apply`. Shows progress, then prints
 * the result in the requested format and returns the exit status.
 */
export const finishApply = async (
  command: string,
  file: string | undefined,
  input: Given,
  context: Context,
  work: (operations: Operations, options: ApplyOptions) => Promise<ApplyResult>,
): Promise<number> => {
  const [{ withProgress }, operations] = await Promise.all([
    import('./progress/stream.js'),
    context.load.operations(),
  ])
  const { output } = input.flags
  const source = input.flags.source as ApplyOptions['source']

  const result = await withProgress(command, context, output, (run) =>
    work(operations, {
      ...run,
      signal: context.signal,
      source,
      gone: goneOf(input),
      ...permissionsOf(input),
    }),
  )

  if (output !== 'events' && !(await printStructured(result, output, context))) {
    const [{ summaryLines }, { stdoutStyle }] = await Promise.all([
      import('./draw/summary.js'),
      import('./draw/pen.js'),
    ])
    context.out.write(`${summaryLines(result, file, stdoutStyle(context)).join('\n')}\n`)
  }

  if (result.checks.some((check) => check.verdict !== 'True')) return 4

  // Only these two commands promise that every machine matches the file.
  return result.leftOut && (command === 'up' || command === 'apply') ? 5 : 0
}

/** Prints a plan as text, JSON or YAML. Returns the exit status of a dry run. */
export const printPlan = async (plan: Plan, output: unknown, context: Context): Promise<number> => {
  if (await printStructured(plan, output, context)) return dryRunStatus(plan)

  const [{ planLines }, { stdoutStyle }] = await Promise.all([
    import('./draw/plan.js'),
    import('./draw/pen.js'),
  ])
  context.out.write(`${planLines(plan, stdoutStyle(context)).join('\n')}\n`)

  return dryRunStatus(plan)
}

export const dryRunStatus = (plan: Plan): number =>
  plan.refusals?.length || plan.steps.some((step) => step.state === 'blocked') ? 1 : 0

/** Runs a command that adds, removes or replaces machines. */
export const finishMachineChange = async (
  command: string,
  file: string | undefined,
  input: Given,
  context: Context,
  prepare: (operations: Operations) => Promise<MachineChange>,
): Promise<number> => {
  const change = await prepare(await context.load.operations())
  return finishApply(command, file, input, context, (operations, options) =>
    operations.applyMachineChange(change, options),
  )
}
