// Two steps that run on every machine. `reachMachine` verifies that quorate can and may change it.
// `configureMachine` writes its files, and "notifies" (restarts or reloads) the systemd units that
// read them. A file's "record" is a copy as last written, which reveals manual edits.

import { sha256 } from '../base/sha256.js'
import { lifetimes } from '../config/lifetimes.js'
import { controlPlanes } from '../model/cluster.js'
import { caPath, type FileSpec, type ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import { backdateMs } from '../pki/issue.js'
import { apiSocket } from '../render/api-socket.js'
import { identityPath } from '../render/identity.js'
import { managers } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { collectEffects } from './edits/compare.js'
import { withRecords } from './edits/last-written.js'
import {
  type DifferentFile,
  findDifferentFiles,
  hasMissingRecords,
  isCredential,
} from './edits/managed-files.js'
import {
  buildRollbackFile,
  collectPreviousFiles,
  type PreviousFile,
  readPreviousFiles,
} from './edits/previous-files.js'
import { setAsideFiles } from './edits/set-aside.js'
import { enableUnits, listDisabledUnits } from './enable-units.js'
import {
  hadProxyOnLoopback,
  hasProxyOnLoopback,
  startInterimProxy,
  stopInterimProxy,
} from './interim-proxy.js'
import { notifyUnits } from './notify-units.js'
import {
  hasObsoleteFiles,
  hasReplacedContainerdConfig,
  removeObsoleteFilesScript,
  returnContainerdConfigScript,
} from './obsolete-files.js'
import {
  buildPendingUnitsFile,
  clearPendingUnitsScript,
  leavesVirtualIp,
  pendingUnitsPath,
  readPendingUnits,
} from './pending-units.js'
import {
  findRegistryConflict,
  listUnusedPullFiles,
  removePullFiles,
  withPasswords,
} from './pull-settings.js'
import type { StepStatus, StepWork } from './step.js'
import {
  balancerConfigByUnit,
  getUnitActions,
  isBalancerUnit,
  listOccupiedUnits,
  listRestartInterruptions,
  listUpgradeInterruptions,
  type UnitAction,
} from './units.js'
import { listReplacedUserFiles, renderKeepCopiesScript } from './user-files.js'
import { isVipManagerFile } from './vip-context.js'
import { waitForNode } from './wait-for-node.js'

/**
 * Free space for images and containers on a new lab machine. Hosts are validated earlier, in
 * preflight/rules/resources.ts.
 */
const minLabDiskMiB = 4096

/**
 * How far a machine's clock may run ahead. Beyond that, a certificate could expire on the machine
 * before either quorate or the machine renews it.
 */
const maxClockLeadMs = lifetimes.renewMs - lifetimes.selfRenewMs

/**
 * Describes a clock skew with which locally issued certificates would not be valid on the machine
 * yet, or not for long enough. Undefined if the skew is harmless.
 */
const describeClockSkew = (skewMs: number): string | undefined => {
  if (-skewMs > backdateMs) return `${Math.round(-skewMs / 60_000)} minutes behind`
  if (skewMs > maxClockLeadMs) return `${Math.round(skewMs / 86_400_000)} days ahead of`

  return undefined
}

/** The problem that keeps quorate from changing a machine, if any. */
const findBlocker = (
  ctx: StepContext,
  { machine, files, diskFreeBytes, clockSkewMs }: MachineFacts,
): Problem | undefined => {
  const skew = describeClockSkew(clockSkewMs)
  if (skew) return problem('clock-far-off', { off: skew }, { machine })

  const identity = files[identityPath]
  if (identity !== undefined) {
    const isForeign = ctx.identities?.includes(identity) === false
    return isForeign
      ? problem('machine-of-another-cluster', { other: 'another cluster' }, { machine })
      : undefined
  }

  if (ctx.uninspected?.has(machine)) return problem('host-not-inspected', {}, { machine })

  const freeMiB = Math.round(diskFreeBytes / 1024 ** 2)
  if (ctx.fleet.isLab && freeMiB < minLabDiskMiB) {
    const data = { folder: '/var/lib', freeMiB, needMiB: minLabDiskMiB }
    return problem('machine-disk-too-small', data, { machine })
  }

  return undefined
}

/** Done when the machine reports its facts. All later steps of the machine depend on it. */
export const reachMachine: StepWork = {
  observe: async (ctx, machine): Promise<StepStatus> => {
    const facts = await ctx.facts(machine).catch((error: ProblemError) => error)
    if (facts instanceof ProblemError) {
      return { state: 'todo', reason: String(facts.problem.data.reason) }
    }
    if (!facts.reachable) return { state: 'todo', reason: facts.error ?? 'does not respond' }

    const blocker = findBlocker(ctx, facts)
    return blocker ? { state: 'blocked', problem: blocker } : { state: 'done' }
  },
  run: async (ctx, machine) => {
    ctx.invalidateCache(machine)
    // Throws an error with the cause: connection rejected, unknown host key, unknown user.
    await ctx.fleet.machine(machine).exec(['true'], { timeoutMs: 30_000 })

    const blocker = findBlocker(ctx, await ctx.facts(machine))
    if (blocker) throw new ProblemError(blocker)
  },
}

/**
 * Units that still run a replaced binary. Excludes the kubelet on control planes, because the
 * static pod step restarts it.
 */
const listOutdatedUnits = (
  { cluster }: StepContext,
  { machine, outdated = [] }: MachineFacts,
): string[] => {
  const isControlPlane = controlPlanes(cluster).some(({ name }) => name === machine)
  return isControlPlane ? outdated.filter((unit) => unit !== 'kubelet.service') : [...outdated]
}

/**
 * Drops the units of a virtual IP manager that restart together with its first unit. A second
 * restart would reach them while they start, and can hang.
 */
const dropDependentUnits = (actions: Map<string, UnitAction>): void => {
  for (const { units, files } of managers) {
    if (actions.get(units[0] ?? '') === 'restart') {
      for (const unit of [...units.slice(1), ...files.helpers]) actions.delete(unit)
    }
  }
}

/** Running units that must reload a changed file or restart with a new binary. */
const planUnitActions = (
  ctx: StepContext,
  changedFiles: readonly ManagedFile[],
  facts: MachineFacts,
): Map<string, UnitAction> => {
  const actions = new Map<string, UnitAction>()
  for (const unit of listOutdatedUnits(ctx, facts)) actions.set(unit, 'restart')
  for (const [unit, action] of getUnitActions(changedFiles)) {
    if (!actions.has(unit)) actions.set(unit, action)
  }

  for (const unit of actions.keys()) {
    if (facts.units[unit] !== 'active') actions.delete(unit)
  }

  // haproxy restarts together with its listening socket. A reload before that would still use the
  // socket of the previous address.
  if (actions.has(apiSocket)) actions.delete('haproxy.service')
  dropDependentUnits(actions)

  return actions
}

/**
 * The services that configuring the machine interrupts. A kubelet or containerd with a wrong
 * configuration or CA takes its node down, so such a change counts as an interruption and never
 * reaches all nodes at once. New certificates for the kubelet itself do not count.
 */
const listInterruptions = (
  ctx: StepContext,
  changedFiles: readonly ManagedFile[],
  facts: MachineFacts,
): InterruptedService[] => {
  const riskyUnits = changedFiles
    .filter((file) => file.isSecret || !isCredential(file))
    .flatMap(({ unit }) => unit ?? [])
  if (changedFiles.some(({ path }) => path === caPath)) riskyUnits.push('kubelet.service')
  riskyUnits.push(...listOutdatedUnits(ctx, facts))

  const units = [...planUnitActions(ctx, changedFiles, facts).keys()]
  return units.flatMap((unit) =>
    riskyUnits.includes(unit) ? listUpgradeInterruptions(unit) : listRestartInterruptions(unit),
  )
}

const isUnitFile = (path: string): boolean => path.startsWith('/etc/systemd/system/')
const isSysctlFile = (path: string): boolean => path.startsWith('/etc/sysctl.d/')

const describeChangedFiles = (
  changedFiles: readonly ManagedFile[],
  facts: MachineFacts,
): string => {
  const missingCount = changedFiles.filter(({ path }) => facts.files[path] === undefined).length
  const names = changedFiles.slice(0, 3).map(({ path }) => path)
  const more = changedFiles.length > 3 ? ` and ${changedFiles.length - 3} more` : ''
  return `${missingCount} missing, ${changedFiles.length - missingCount} different: ${names.join(', ')}${more}`
}

const listDesiredFiles = async (
  ctx: StepContext,
  machine: string,
): Promise<ManagedFile[] | undefined> =>
  (await ctx.desired(machine))?.filter((file) => !isVipManagerFile(ctx, file))

/** What is left to do if no file has to be written. */
const observeRemainingWork = async (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): Promise<StepStatus> => {
  const outdated = listOutdatedUnits(ctx, facts)
  if (outdated.length > 0) {
    const verbForm = outdated.length === 1 ? 'runs' : 'run'
    const reason = `${outdated.join(' and ')} still ${verbForm} the previous version`
    return { state: 'todo', reason, interrupts: outdated.flatMap(listUpgradeInterruptions) }
  }

  if (facts.files[pendingUnitsPath] !== undefined) {
    return { state: 'todo', reason: 'services still use the previous configuration' }
  }

  const disabled = listDisabledUnits(ctx.cluster, facts)
  if (disabled.length > 0) {
    return { state: 'todo', reason: `${disabled.join(' and ')} would not start at boot` }
  }
  if (hasObsoleteFiles(facts)) {
    return { state: 'todo', reason: 'files of an earlier version of quorate are left' }
  }
  if (listUnusedPullFiles(facts, files).length > 0) {
    return { state: 'todo', reason: 'files of a removed registry or proxy are left' }
  }

  return hasMissingRecords(facts, files)
    ? { state: 'todo', reason: 'its files are not recorded yet' }
    : { state: 'done' }
}

/** Load balancer units that the cluster needs, but that the user runs for another purpose. */
const listConflictingUnits = (ctx: StepContext, machine: string, facts: MachineFacts): string[] => {
  const spec = ctx.cluster.machines.find(({ name }) => name === machine)
  if (!spec) return []

  // The load balancers of an adopted cluster are handed over by an earlier step.
  const isHandedOver = (unit: string): boolean =>
    ctx.adopted?.machines.get(machine)?.[balancerConfigByUnit[unit] ?? ''] !== undefined

  return listOccupiedUnits(ctx.cluster, spec, facts).filter((unit) => !isHandedOver(unit))
}

const observeConfiguration: StepWork['observe'] = async (ctx, machine) => {
  const [facts, desiredFiles] = await Promise.all([
    ctx.facts(machine),
    listDesiredFiles(ctx, machine),
  ])
  const conflict = await findRegistryConflict(ctx, facts)
  if (conflict) return { state: 'blocked', problem: conflict }

  if (!desiredFiles) {
    const reason = facts.reachable ? 'certificates are not issued yet' : 'does not respond'
    return { state: 'todo', reason }
  }

  const conflictingUnits = listConflictingUnits(ctx, machine, facts)
  if (conflictingUnits.length > 0) {
    const units = conflictingUnits.join(' and ')
    return { state: 'blocked', problem: problem('service-in-use', { units }, { machine }) }
  }

  let filesWithPasswords: ManagedFile[]
  try {
    filesWithPasswords = withPasswords(ctx, facts, desiredFiles)
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    return { state: 'blocked', problem: { ...error.problem, machine } }
  }

  const comparisons = await findDifferentFiles(ctx, facts, filesWithPasswords)
  const changedFiles = comparisons
    .filter(({ action }) => action === 'write')
    .map(({ file }) => file)
  const deletions = listUnusedPullFiles(facts, desiredFiles).map((path) => ({
    difference: { of: path, action: 'delete' as const, lines: [] },
  }))
  const effects = collectEffects([...comparisons, ...deletions])

  const status: StepStatus =
    changedFiles.length > 0
      ? {
          state: 'todo',
          reason: describeChangedFiles(changedFiles, facts),
          interrupts: listInterruptions(ctx, changedFiles, facts),
        }
      : await observeRemainingWork(ctx, facts, desiredFiles)
  if (status.state !== 'todo') return { ...status, ...effects }

  const pendingActions = await readPendingUnits(ctx.fleet.machine(machine), facts)
  const pendingInterrupts = [...pendingActions.keys()].flatMap(listUpgradeInterruptions)

  return { ...status, interrupts: [...(status.interrupts ?? []), ...pendingInterrupts], ...effects }
}

const backUpUserFiles = async (
  ctx: StepContext,
  machine: string,
  paths: readonly string[],
): Promise<void> => {
  if (ctx.fleet.isLab || paths.length === 0) return

  await ctx.fleet.machine(machine).sh(renderKeepCopiesScript(paths), { timeoutMs: 30_000 })

  const text = `replaced ${paths.join(', ')}; the previous files are kept with the suffix .before-quorate`
  ctx.emit({ type: 'note', level: 'warning', text, machine })
}

/** The restarts and reloads that put new files into effect. */
interface Activation {
  actions: ReadonlyMap<string, UnitAction>
  /** The files to restore if a unit does not become healthy. */
  rollbackFiles: readonly PreviousFile[]
  /** An earlier run was interrupted before it had notified all units. */
  isResuming: boolean
}

const planActivation = async (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  replacements: readonly DifferentFile[],
): Promise<Activation> => {
  const target = ctx.fleet.machine(machine)
  const isResuming = facts.files[pendingUnitsPath] !== undefined
  const changedFiles = replacements.map(({ file }) => file)

  const actions = planUnitActions(ctx, changedFiles, facts)
  for (const [unit, action] of await readPendingUnits(target, facts)) {
    if (actions.get(unit) !== 'restart') actions.set(unit, action)
  }
  dropDependentUnits(actions)
  if (actions.size === 0) return { actions, rollbackFiles: [], isResuming }

  const earlierFiles = isResuming ? await readPreviousFiles(target) : []
  return { actions, rollbackFiles: collectPreviousFiles(replacements, earlierFiles), isResuming }
}

/**
 * Writes the files and their records, and loads changed unit files and sysctl settings. Returns the
 * files and records that the machine now has.
 */
const writeFiles = async (
  ctx: StepContext,
  machine: string,
  files: readonly ManagedFile[],
  { actions, rollbackFiles, isResuming }: Activation,
): Promise<FileSpec[]> => {
  const target = ctx.fleet.machine(machine)
  const configFiles = files.filter((file) => !isCredential(file))
  const filesWithRecords = [...files.filter(isCredential), ...withRecords(configFiles)]
  const writtenPaths = await target.write([
    buildRollbackFile(rollbackFiles),
    buildPendingUnitsFile(actions),
    ...filesWithRecords,
  ])

  // An interrupted run may have written any of the files without notifying their units.
  const changedPaths = isResuming ? files.map(({ path }) => path) : writtenPaths
  const commands: string[] = []
  if (changedPaths.some(isUnitFile)) commands.push('systemctl daemon-reload')
  for (const path of changedPaths.filter(isSysctlFile)) commands.push(`sysctl -q -e -p ${path}`)
  if (actions.size === 0) commands.push(clearPendingUnitsScript)

  if (commands.length > 0) {
    await target.sh(`set -e\n${commands.join('\n')}\n`, { timeoutMs: 30_000 })
  }

  return filesWithRecords
}

/**
 * Restarts or reloads the units. If the cluster is giving up its virtual IP, the load balancer
 * units stay pending until clients have moved.
 */
const activateFiles = async (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  { actions, rollbackFiles, isResuming }: Activation,
): Promise<void> => {
  const target = ctx.fleet.machine(machine)
  const postponedActions = new Map(
    [...actions].filter(([unit]) => isBalancerUnit(unit) && leavesVirtualIp(ctx, facts)),
  )
  const immediateActions = new Map([...actions].filter(([unit]) => !postponedActions.has(unit)))

  const isOnLoopback = hasProxyOnLoopback(ctx, machine)
  if (isOnLoopback && postponedActions.has(apiSocket)) await startInterimProxy(ctx, machine)
  if (isOnLoopback && immediateActions.has(apiSocket)) await stopInterimProxy(ctx, facts)

  await notifyUnits(ctx, machine, immediateActions, rollbackFiles, isResuming)

  if (!isOnLoopback && hadProxyOnLoopback(rollbackFiles)) await startInterimProxy(ctx, machine)
  if (listOutdatedUnits(ctx, facts).includes('kubelet.service')) await waitForNode(ctx, machine)

  if (postponedActions.size > 0) {
    const balancerFiles = rollbackFiles.filter(({ unit = '' }) => isBalancerUnit(unit))
    await target.write([buildRollbackFile(balancerFiles), buildPendingUnitsFile(postponedActions)])
    return
  }

  if (actions.size > 0) await target.sh(clearPendingUnitsScript)

  // The files of earlier quorate versions can go now that no running configuration refers to them.
  if (hasObsoleteFiles(facts)) await target.sh(removeObsoleteFilesScript, { timeoutMs: 30_000 })
}

const applyConfiguration: StepWork['run'] = async (ctx, machine) => {
  // While other machines were changed, somebody may have edited this one.
  if (await ctx.inService()) ctx.invalidateCache(machine)
  await enableUnits(ctx, machine)

  const [facts, desiredFiles] = await Promise.all([
    ctx.facts(machine),
    listDesiredFiles(ctx, machine),
  ])
  if (!desiredFiles) {
    throw problemError(
      'unexpected-step-error',
      { reason: 'no certificates were issued' },
      { machine },
    )
  }

  const filesWithPasswords = withPasswords(ctx, facts, desiredFiles)
  const unusedPaths = listUnusedPullFiles(facts, desiredFiles)
  const comparisons = await findDifferentFiles(ctx, facts, filesWithPasswords)
  const replacements = comparisons.filter(({ action }) => action === 'write')
  const activation = await planActivation(ctx, machine, facts, replacements)

  const changedFiles = replacements.map(({ file }) => file)
  await setAsideFiles(ctx, machine, replacements)
  await backUpUserFiles(ctx, machine, listReplacedUserFiles(changedFiles, facts))

  const keptFiles = comparisons.filter(({ action }) => action === 'keep').map(({ file }) => file)
  const filesToWrite = filesWithPasswords.filter((file) => !keptFiles.includes(file))
  const writtenFiles = await writeFiles(ctx, machine, filesToWrite, activation)
  if (hasReplacedContainerdConfig(facts, desiredFiles)) {
    await ctx.fleet.machine(machine).sh(returnContainerdConfigScript, { timeoutMs: 30_000 })
  }

  const needsActivation = activation.actions.size > 0 || activation.isResuming
  const needsCleanUp = hasObsoleteFiles(facts) || unusedPaths.length > 0
  if (!needsActivation && !needsCleanUp) {
    const digests = writtenFiles.map(({ path, content }) => [path, sha256(content)])
    return ctx.updateCachedFacts(machine, { files: Object.fromEntries(digests) })
  }

  await activateFiles(ctx, machine, facts, activation)
  await removePullFiles(ctx, machine, unusedPaths)
  ctx.invalidateCache(machine)
}

/**
 * Writes all of a machine's files in one round trip, except those whose manual edits are kept. Then
 * restarts or reloads the running units that read a changed file, in sequence if users would be
 * affected.
 */
export const configureMachine: StepWork = {
  observe: observeConfiguration,
  run: applyConfiguration,
}
