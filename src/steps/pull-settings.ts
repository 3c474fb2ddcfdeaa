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

/** All files in these directories are quorate's, and the facts of a machine list them. */
export const pullDirectories = [registriesDir, proxyDir]

const warned = new WeakMap<StepContext, Set<string>>()

const warnOnce = (ctx: StepContext, { data }: Problem): void => {
  const fields = warned.get(ctx) ?? new Set()
  if (!fields.has(String(data.field))) {
    ctx.emit({ type: 'warned', problem: problem('password-kept', data, { severity: 'warning' }) })
  }
  warned.set(ctx, fields.add(String(data.field)))
}

/**
 * Adds the files that templates become with their passwords. Without a password, a machine keeps
 * the file that it has, if the template is the same. Otherwise this throws secret-missing.
 */
export const withPasswords = (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): ManagedFile[] => [
  ...files,
  ...files.flatMap(({ path, content, filled }): ManagedFile[] => {
    if (!filled) return []

    try {
      return [{ ...filled, content: filled.content(), mode: 0o600, isSecret: true }]
    } catch (error) {
      const isCurrent =
        facts.files[path] === sha256(content) && facts.files[filled.path] !== undefined
      if (!(error instanceof ProblemError && isCurrent)) throw error

      warnOnce(ctx, error.problem)
      return []
    }
  }),
]

/** The files of registries and proxies that the cluster file no longer has. */
export const unusedPullFiles = (facts: MachineFacts, files: readonly ManagedFile[]): string[] =>
  Object.keys(facts.files)
    .filter(
      (path) =>
        path === registriesScriptPath ||
        pullDirectories.some((directory) => path.startsWith(`${directory}/`)),
    )
    .filter(
      (path) =>
        facts.files[path] !== undefined &&
        !files.some((file) => file.path === path || file.filled?.path === path),
    )
    .sort()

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

/** Why the containerd of a host cannot get its first registry. */
export const registryConflict = async (
  ctx: StepContext,
  { machine, reachable, files }: MachineFacts,
): Promise<Problem | undefined> => {
  const isFirst =
    Object.keys(ctx.cluster.registries ?? {}).length > 0 &&
    files[registriesScriptPath] === undefined
  if (
    !isFirst ||
    !reachable ||
    ctx.fleet.isLab ||
    !nodes(ctx.cluster).some(({ name, keep }) => name === machine && !keep)
  ) {
    return undefined
  }

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(guestScript('observe/registry-conflicts.sh', {}), { timeoutMs: 30_000 })
  const [, kind, path] = /^(mirrors|verifiers) (.+)$/m.exec(stdout) ?? []

  return path
    ? problem(
        kind === 'mirrors' ? 'owner-has-mirrors' : 'owner-verifies-images',
        { path },
        { machine },
      )
    : undefined
}
