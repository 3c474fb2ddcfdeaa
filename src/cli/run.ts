// Runs one CLI invocation: parses the arguments, builds the context, runs the command, and turns
// errors into messages and an exit status (130 after Ctrl-C).

import { watchWaits } from '../base/waiting.js'
import { printPlan } from './apply-result.js'
import type { CommandInput, CommandSpec } from './command.js'
import { type Context, getTerminalSize, type Sink } from './context.js'
import { renderCommandHelp, renderGroupHelp, renderRootHelp } from './help.js'
import { type Loaders, loaders } from './load.js'
import { parseCommandLine } from './parse.js'
import { describeWait } from './progress/describe-wait.js'
import { createPalette, shouldUseColour } from './style.js'
import { commands, entries, groups, sections } from './table.js'
import { validateCommandInput } from './usage.js'

/**
 * The environment of one CLI invocation. main.ts passes the real one, tests pass their
 * own.
 */
export interface CliHost {
  out: Sink
  err: Sink
  env: Readonly<Record<string, string | undefined>>
  cwd: string
  signal: AbortSignal
  nowMs(): number
  load?: Loaders
  /**
   * Called before a command runs, because tools such as ssh and kubectl handle Ctrl-C
   * themselves.
   */
  onCommand?(spec: CommandSpec, context: Context): void
}

const createContext = (host: CliHost, flags: Record<string, unknown>): Context => {
  const colour = flags.color === false ? false : undefined
  const isDumbTerminal = host.env.TERM === 'dumb' || Boolean(host.env.CI)
  return {
    out: host.out,
    err: host.err,
    outPalette: createPalette(shouldUseColour(host.out, host.env, colour)),
    errPalette: createPalette(shouldUseColour(host.err, host.env, colour)),
    env: host.env,
    cwd: host.cwd,
    signal: host.signal,
    nowMs: host.nowMs,
    load: host.load ?? loaders,
    quiet: flags.quiet === true,
    live:
      host.err.isTTY === true && !isDumbTerminal && flags.plain !== true && flags.debug !== true,
    verbose: flags.verbose === true,
    debug: flags.debug === true,
    dryRun: flags.dryRun === true,
    commands,
  }
}

const printHelp = (path: string, context: Context): void => {
  const { out, outPalette: palette } = context
  const { columns } = getTerminalSize(out)
  const spec = commands.find((command) => command.path === path)
  const group = groups.find((candidate) => candidate.path === path)

  if (spec) out.write(renderCommandHelp(spec, palette, columns))
  else if (group) out.write(renderGroupHelp(group, commands, palette, columns))
  else out.write(renderRootHelp(sections, entries, palette, columns))
}

/** Prints an error and returns the exit status. */
const reportError = async (thrown: unknown, context: Context): Promise<number> => {
  const [
    {
      describeErrorCauses,
      getProblemsExitStatus,
      collectProblemErrors,
      toProblems,
      renderProblems,
    },
    { createLineReader },
  ] = await Promise.all([import('./problems.js'), import('./line-reader.js')])
  const problemErrors = collectProblemErrors(thrown)
  const problems = toProblems(thrown)
  context.err.write(renderProblems(problems, context.errPalette, createLineReader(context.cwd)))

  if (context.verbose || problemErrors.length === 0) {
    const errors = problemErrors.length > 0 ? problemErrors : [thrown]
    for (const line of errors.flatMap(describeErrorCauses)) {
      context.err.write(`  ${context.errPalette.dim('cause:')} ${line}\n`)
    }
    if (context.verbose && thrown instanceof Error) context.err.write(`${thrown.stack}\n`)
  }

  return getProblemsExitStatus(problems)
}

/** These run until they are stopped, so their waits hold nobody up. */
const servers = ['dashboard', 'exporter', 'elect']

/** Prints the waits outside of a progress view, which reports its own. */
const runWithWaitLines = (
  spec: CommandSpec,
  input: CommandInput,
  context: Context,
): Promise<number> => {
  const run = async (): Promise<number> => spec.run(input, context)
  const isEndless = servers.includes(spec.path) || Boolean(input.flags.watch)
  if (context.quiet || spec.passThrough || isEndless) return run()

  return watchWaits((report) => {
    if (report) context.err.write(`${describeWait(report)}\n`)
  }, run)
}

const runCommand = async (
  spec: CommandSpec,
  input: CommandInput,
  context: Context,
): Promise<number> => {
  try {
    return await runWithWaitLines(spec, input, context)
  } catch (thrown) {
    // With --dry-run, a change throws its plan instead of running it.
    const { DryRun } = await import('../operate/change/dry-run.js')
    if (thrown instanceof DryRun) return printPlan(thrown.plan, input.flags.output, context)
    throw thrown
  }
}

const runWithDebug = async (
  spec: CommandSpec,
  input: CommandInput,
  context: Context,
): Promise<number> => {
  const { runTraced } = await import('./debug/run-traced.js')
  return runTraced(spec.path, context.err, () => runCommand(spec, input, context))
}

/**
 * Runs one command line, without the executable's name, and returns the exit status. Never throws.
 */
export const runCli = async (argv: readonly string[], host: CliHost): Promise<number> => {
  // These flags also apply to an error from the parser.
  const earlyFlags = {
    color: argv.includes('--no-color') ? false : undefined,
    verbose: argv.includes('--verbose'),
  }
  let context = createContext(host, earlyFlags)

  try {
    const parsed = parseCommandLine(argv, commands, groups)
    context = createContext(host, parsed.flags)
    if (parsed.kind === 'help') {
      printHelp(parsed.path, context)
      return 0
    }

    host.onCommand?.(parsed.spec, context)
    const run = context.debug ? runWithDebug : runCommand
    const status = await run(parsed.spec, validateCommandInput(parsed.spec, parsed), context)
    return host.signal.aborted && !parsed.spec.passThrough ? 130 : status
  } catch (thrown) {
    if (host.signal.aborted && isAbort(thrown)) return 130

    const status = await reportError(thrown, context)
    return host.signal.aborted ? 130 : status
  }
}

const isAbort = (thrown: unknown): boolean =>
  thrown instanceof Error && thrown.name === 'AbortError'
