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
 * Common output of up and apply: progress during the work, then the result as a page, JSON or YAML,
 * or only the events.
 */
export const finishApply = async (
  verb: string,
  file: string | undefined,
  given: Given,
  context: Context,
  work: (operations: Operations, options: ApplyOptions) => Promise<ApplyResult>,
): Promise<number> => {
  const [{ withProgress }, operations] = await Promise.all([
    import('./progress/stream.js'),
    context.load.operations(),
  ])
  const { output } = given.flags
  const source = given.flags.source as ApplyOptions['source']

  const result = await withProgress(verb, context, output, (run) =>
    work(operations, {
      ...run,
      signal: context.signal,
      source,
      gone: goneOf(given),
      ...permissionsOf(given),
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

  // Only these two promise that every machine matches the file.
  return result.leftOut && (verb === 'up' || verb === 'apply') ? 5 : 0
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

/** Common output of the commands that add, remove and replace machines. */
export const finishMachineChange = async (
  verb: string,
  file: string | undefined,
  given: Given,
  context: Context,
  prepare: (operations: Operations) => Promise<MachineChange>,
): Promise<number> => {
  const change = await prepare(await context.load.operations())
  return finishApply(verb, file, given, context, (operations, options) =>
    operations.applyMachineChange(change, options),
  )
}
