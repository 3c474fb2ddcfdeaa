// Manages a machine's image pull settings: containerd's registry files and the HTTP proxy. A file
// with passwords is managed as a template; `filled` is its rendered copy, which has the passwords.

import { sha256 } from '../base/sha256.js'
import { guestScript } from '../machine/guest-script.js'
import { nodes } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import { registriesScriptPath } from '../render/containerd.js'
import { proxyDir } from '../render/proxy.js'
import { registriesDir } from '../render/registries.js'
import type { StepContext } from './context.js'

/**
 * The directories with image pull settings. quorate owns all files in them, and the machine facts
 * list them.
 */
export const pullDirectories = [registriesDir, proxyDir]

const warnedFields = new WeakMap<StepContext, Set<string>>()

const warnOnce = (ctx: StepContext, { data }: Problem): void => {
  const fields = warnedFields.get(ctx) ?? new Set()
  if (!fields.has(String(data.field))) {
    const { field = 'a password', source = 'its source', reason = 'unknown' } = data
    const warningData = { ...data, field, source, reason }
    const warning = problem('password-kept', warningData, { severity: 'warning' })
    ctx.emit({ type: 'warned', problem: warning })
  }
  warnedFields.set(ctx, fields.add(String(data.field)))
}

/** The file that results from filling in a template's passwords, if one has to be written. */
const fillTemplate = (
  ctx: StepContext,
  facts: MachineFacts,
  { path, content, filled }: ManagedFile,
): ManagedFile | undefined => {
  if (!filled) return undefined

  try {
    return { ...filled, content: filled.content(), mode: 0o600, isSecret: true }
  } catch (error) {
    const isCurrent =
      facts.files[path] === sha256(content) && facts.files[filled.path] !== undefined
    if (!(error instanceof ProblemError && isCurrent)) throw error

    warnOnce(ctx, error.problem)
    return undefined
  }
}

/**
 * Adds a file with the passwords filled in for each template. If a password is unavailable, the
 * machine keeps its current file as long as the template is unchanged. Otherwise this throws
 * secret-missing.
 */
export const withPasswords = (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): ManagedFile[] => {
  const filledFiles = files.flatMap((file) => fillTemplate(ctx, facts, file) ?? [])
  return [...files, ...filledFiles]
}

export const isPullFile = (path: string): boolean =>
  path === registriesScriptPath ||
  pullDirectories.some((directory) => path.startsWith(`${directory}/`))

/** The files of registries and proxies that were removed from the cluster file. */
export const listUnusedPullFiles = (
  facts: MachineFacts,
  files: readonly ManagedFile[],
): string[] => {
  const isDesired = (path: string): boolean =>
    files.some((file) => file.path === path || file.filled?.path === path)

  return Object.keys(facts.files)
    .filter(isPullFile)
    .filter((path) => facts.files[path] !== undefined && !isDesired(path))
    .sort()
}

export const removePullFiles = async (
  ctx: StepContext,
  machine: string,
  paths: readonly string[],
): Promise<void> => {
  if (paths.length === 0) return

  const script = guestScript('steps/remove-unused-files.sh', {
    files: paths.join('\n'),
    folders: pullDirectories.join('\n'),
  })
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
}

/**
 * Before a host gets its first registry, looks for mirrors or image verifiers that the user has
 * configured in containerd, and reports them as a conflict.
 */
export const findRegistryConflict = async (
  ctx: StepContext,
  { machine, reachable, files }: MachineFacts,
): Promise<Problem | undefined> => {
  const isFirstRegistry =
    Object.keys(ctx.cluster.registries ?? {}).length > 0 &&
    files[registriesScriptPath] === undefined
  if (!isFirstRegistry || !reachable || ctx.fleet.isLab) return undefined

  const usesBundledContainerd = nodes(ctx.cluster).some(
    ({ name, keep }) => name === machine && !keep,
  )
  if (!usesBundledContainerd) return undefined

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(guestScript('observe/registry-conflicts.sh', {}), { timeoutMs: 30_000 })
  const [, kind, path] = /^(mirrors|verifiers) (.+)$/m.exec(stdout) ?? []
  if (!path) return undefined

  return problem(
    kind === 'mirrors' ? 'owner-has-mirrors' : 'owner-verifies-images',
    { path },
    { machine },
  )
}
