import { sha256 } from '../base/sha256.js'
import { lifetimes } from '../config/lifetimes.js'
import { controlPlanes } from '../model/cluster.js'
import { caPath, type ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import { backdateMs } from '../pki/issue.js'
import { apiSocket } from '../render/api-socket.js'
import { identityPath } from '../render/identity.js'
import { managers } from '../virtual-ip/managers.js'
import { waitForNode } from './await-node.js'
import { isManagersFile } from './balancer-site.js'
import type { StepContext } from './context.js'
import { effectsOf } from './edits/compare.js'
import { withRecords } from './edits/last-written.js'
import { differentFiles, isCredential, lacksRecords } from './edits/managed-files.js'
import { previousFile, previousOf, readPrevious } from './edits/previous-files.js'
import { setAsideFiles } from './edits/set-aside.js'
import { disabledUnits, enableUnits } from './enable-units.js'
import { hasPreviousFiles, removePreviousFiles } from './former-files.js'
import {
  hadProxyOnLoopback,
  hasProxyOnLoopback,
  startInterimProxy,
  stopInterimProxy,
} from './interim-proxy.js'
import { notifyUnits } from './notify-units.js'
import {
  leavesVirtualIp,
  nothingPending,
  pendingFile,
  pendingPath,
  readPending,
} from './pending.js'
import {
  registryConflict,
  removePullFiles,
  unusedPullFiles,
  withPasswords,
} from './pull-settings.js'
import { keepCopies, ownersFiles } from './replaced-files.js'
import type { StepStatus, StepWork } from './step.js'
import {
  entryConfigs,
  interruptedBy,
  interruptedByProgram,
  isOfEntry,
  occupiedUnits,
  type UnitAction,
  unitActions,
} from './units.js'

/**
 * Space for images and containers on a new lab machine. Hosts are inspected before
 * (preflight/rules/resources.ts).
 */
const newMachineMiB = 4096

/**
 * With a larger lead, a certificate that this computer does not renew yet could expire there before
 * the machine renews its own.
 */
const largestLeadMs = lifetimes.renewMs - lifetimes.selfRenewMs

/**
 * How far a clock is off, if certificates of this computer would not be valid there yet, or not
 * long enough.
 */
const wrongClock = (skewMs: number): string | undefined => {
  if (-skewMs > backdateMs) return `${Math.round(-skewMs / 60_000)} minutes behind`
  return skewMs > largestLeadMs ? `${Math.round(skewMs / 86_400_000)} days ahead of` : undefined
}

/** The reason why quorate may not change a machine. */
const obstacle = (
  ctx: StepContext,
  { machine, files, diskFreeBytes, clockSkewMs }: MachineFacts,
): Problem | undefined => {
  const off = wrongClock(clockSkewMs)
  if (off) return problem('clock-far-off', { off }, { machine })

  const identity = files[identityPath]
  if (identity !== undefined) {
    const isForeign = ctx.identities?.includes(identity) === false
    return isForeign
      ? problem('machine-of-another-cluster', { other: 'another cluster' }, { machine })
      : undefined
  }

  if (ctx.uninspected?.has(machine)) return problem('host-not-inspected', {}, { machine })

  const freeMiB = Math.round(diskFreeBytes / 1024 ** 2)
  return ctx.fleet.isLab && freeMiB < newMachineMiB
    ? problem(
        'machine-disk-too-small',
        { folder: '/var/lib', freeMiB, needMiB: newMachineMiB },
        { machine },
      )
    : undefined
}

/** Done when the machine reports its facts. All later steps of the machine depend on it. */
export const reachMachine: StepWork = {
  observe: async (ctx, machine): Promise<StepStatus> => {
    const facts = await ctx.facts(machine).catch((error: ProblemError) => error)
    if (facts instanceof ProblemError) {
      return { state: 'todo', reason: String(facts.problem.data.reason) }
    }
    if (!facts.reachable) return { state: 'todo', reason: facts.error ?? 'does not answer' }

    const found = obstacle(ctx, facts)
    return found ? { state: 'blocked', problem: found } : { state: 'done' }
  },
  run: async (ctx, machine) => {
    ctx.forget(machine)
    // Throws an error with the cause: connection rejected, unknown host key, unknown user.
    await ctx.fleet.machine(machine).exec(['true'], { timeoutMs: 30_000 })

    const found = obstacle(ctx, await ctx.facts(machine))
    if (found) throw new ProblemError(found)
  },
}

/**
 * Units that still run a replaced program. Excludes the kubelet on control planes, because the step
 * for static pods restarts it.
 */
const outdatedUnits = (
  { cluster }: StepContext,
  { machine, outdated = [] }: MachineFacts,
): string[] =>
  outdated.filter(
    (unit) =>
      unit !== 'kubelet.service' ||
      !controlPlanes(cluster).some((candidate) => candidate.name === machine),
  )

/**
 * The other units of a manager restart together with its first one. A second restart would reach
 * them while they start, and can hang.
 */
const dropFollowers = (actions: Map<string, UnitAction>): void => {
  for (const { units, files } of managers) {
    if (actions.get(units[0] ?? '') === 'restart') {
      for (const unit of [...units.slice(1), ...files.helpers]) actions.delete(unit)
    }
  }
}

/** Running units that must reload a changed file or restart with a new program. */
const toNotify = (
  ctx: StepContext,
  differs: readonly ManagedFile[],
  facts: MachineFacts,
): Map<string, UnitAction> => {
  const restarts = outdatedUnits(ctx, facts).map((unit): [string, UnitAction] => [unit, 'restart'])
  const actions = new Map([
    ...restarts,
    ...[...unitActions(differs)].filter(([unit]) => !restarts.some(([one]) => one === unit)),
  ])

  for (const unit of actions.keys()) if (facts.units[unit] !== 'active') actions.delete(unit)
  // haproxy restarts together with its listening socket. A reload before that would still use the
  // socket of the previous address.
  if (actions.has(apiSocket)) actions.delete('haproxy.service')
  dropFollowers(actions)
  return actions
}

/**
 * What the machine interrupts. A kubelet or containerd with a wrong configuration or the wrong CA
 * loses its node, so these never change on all nodes at once. Only the kubelet's own certificates
 * do.
 */
const interruptsOf = (
  ctx: StepContext,
  differs: readonly ManagedFile[],
  facts: MachineFacts,
): Interrupted[] => {
  const risky = differs
    .filter((file) => file.isSecret || !isCredential(file))
    .flatMap(({ unit }) => unit ?? [])
  if (differs.some(({ path }) => path === caPath)) risky.push('kubelet.service')
  risky.push(...outdatedUnits(ctx, facts))

  return [...toNotify(ctx, differs, facts).keys()].flatMap((unit) =>
    (risky.includes(unit) ? interruptedByProgram : interruptedBy)(unit),
  )
}

const isUnitFile = (path: string): boolean => path.startsWith('/etc/systemd/system/')
const isSysctlFile = (path: string): boolean => path.startsWith('/etc/sysctl.d/')

const filesReason = (differs: readonly ManagedFile[], facts: MachineFacts): string => {
  const missing = differs.filter(({ path }) => facts.files[path] === undefined).length
  const names = differs.slice(0, 3).map(({ path }) => path)
  const more = differs.length > 3 ? ` and ${differs.length - 3} more` : ''
  return `${missing} missing, ${differs.length - missing} different: ${names.join(', ')}${more}`
}

const filesOf = async (ctx: StepContext, machine: string): Promise<ManagedFile[] | undefined> =>
  (await ctx.desired(machine))?.filter((file) => !isManagersFile(ctx, file))

/** What is left to do if no file has to be written. */
const remainingWork = async (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): Promise<StepStatus> => {
  const outdated = outdatedUnits(ctx, facts)
  if (outdated.length > 0) {
    const reason = `${outdated.join(' and ')} still ${outdated.length === 1 ? 'runs' : 'run'} the previous version`
    return { state: 'todo', reason, interrupts: outdated.flatMap(interruptedByProgram) }
  }

  if (facts.files[pendingPath] !== undefined) {
    return { state: 'todo', reason: 'services still use the previous configuration' }
  }

  const disabled = disabledUnits(ctx.cluster, facts)
  if (disabled.length > 0) {
    return { state: 'todo', reason: `${disabled.join(' and ')} would not start at boot` }
  }
  if (hasPreviousFiles(facts)) {
    return { state: 'todo', reason: 'files of an earlier version of quorate are left' }
  }
  if (unusedPullFiles(facts, files).length > 0) {
    return { state: 'todo', reason: 'files of a removed registry or proxy are left' }
  }

  return lacksRecords(facts, files)
    ? { state: 'todo', reason: 'its files are not recorded yet' }
    : { state: 'done' }
}

/**
 * Writes all files of the machine in one round trip, except for edits that are kept. Then restarts
 * or reloads the running units that read a changed file, in sequence if users would be affected.
 */
export const configureMachine: StepWork = {
  observe: async (ctx, machine) => {
    const [facts, files] = await Promise.all([ctx.facts(machine), filesOf(ctx, machine)])
    const conflict = await registryConflict(ctx, facts)
    if (conflict) return { state: 'blocked', problem: conflict }
    if (!files) {
      return {
        state: 'todo',
        reason: facts.reachable ? 'certificates are not issued yet' : 'does not answer',
      }
    }

    const spec = ctx.cluster.machines.find((candidate) => candidate.name === machine)
    // The load balancers of an adopted cluster are handed over by an earlier step.
    const isHandedOver = (unit: string): boolean =>
      ctx.adopted?.machines.get(machine)?.[entryConfigs[unit] ?? ''] !== undefined

    const occupied = spec
      ? occupiedUnits(ctx.cluster, spec, facts).filter((unit) => !isHandedOver(unit))
      : []
    if (occupied.length > 0) {
      return {
        state: 'blocked',
        problem: problem('service-in-use', { units: occupied.join(' and ') }, { machine }),
      }
    }

    let complete: ManagedFile[]
    try {
      complete = withPasswords(ctx, facts, files)
    } catch (error) {
      if (error instanceof ProblemError) {
        return { state: 'blocked', problem: { ...error.problem, machine } }
      }
      throw error
    }

    const compared = await differentFiles(ctx, facts, complete)
    const differs = compared.filter(({ action }) => action === 'write').map(({ file }) => file)
    const removed = unusedPullFiles(facts, files).map((of) => ({
      difference: { of, action: 'delete' as const, lines: [] },
    }))
    const found = [...compared, ...removed]

    const seen: StepStatus =
      differs.length > 0
        ? {
            state: 'todo',
            reason: filesReason(differs, facts),
            interrupts: interruptsOf(ctx, differs, facts),
          }
        : await remainingWork(ctx, facts, files)

    if (seen.state !== 'todo') return { ...seen, ...effectsOf(found) }

    const pending = [...(await readPending(ctx.fleet.machine(machine), facts)).keys()]
    return {
      ...seen,
      interrupts: [...(seen.interrupts ?? []), ...pending.flatMap(interruptedByProgram)],
      ...effectsOf(found),
    }
  },
  run: async (ctx, machine) => {
    // While other machines were changed, somebody may have edited this one.
    if (await ctx.inService()) ctx.forget(machine)
    await enableUnits(ctx, machine)

    const [facts, desired] = await Promise.all([ctx.facts(machine), filesOf(ctx, machine)])
    if (!desired) {
      throw problemError(
        'unexpected-step-error',
        { reason: 'no certificates were issued' },
        { machine },
      )
    }

    const target = ctx.fleet.machine(machine)
    const complete = withPasswords(ctx, facts, desired)
    const unused = unusedPullFiles(facts, desired)
    const found = await differentFiles(ctx, facts, complete)
    const replaced = found.filter(({ action }) => action === 'write')
    const differs = replaced.map(({ file }) => file)
    const files = complete.filter(
      (file) => !found.some((one) => one.file === file && one.action === 'keep'),
    )

    const actions = toNotify(ctx, differs, facts)
    const wasCut = facts.files[pendingPath] !== undefined
    for (const [unit, action] of await readPending(target, facts)) {
      if (actions.get(unit) !== 'restart') actions.set(unit, action)
    }
    dropFollowers(actions)

    const previous =
      actions.size > 0 ? previousOf(replaced, wasCut ? await readPrevious(target) : []) : []

    await setAsideFiles(ctx, machine, replaced)
    await keepOwnersFiles(ctx, machine, ownersFiles(differs, facts))

    const recorded = files.filter((file) => !isCredential(file))
    const all = [...files.filter(isCredential), ...withRecords(recorded)]
    const written = await target.write([previousFile(previous), pendingFile(actions), ...all])

    // An interrupted run may have written any of the files without notifying their units.
    const changed = wasCut ? files.map(({ path }) => path) : written
    const reread = changed.some(isUnitFile) ? ['systemctl daemon-reload'] : []
    const sysctl = changed.filter(isSysctlFile).map((path) => `sysctl -q -e -p ${path}`)
    const tell = actions.size > 0 ? [...reread, ...sysctl] : [...reread, ...sysctl, nothingPending]
    if (tell.length > 0) await target.sh(`set -e\n${tell.join('\n')}\n`, { timeoutMs: 30_000 })
    if (actions.size === 0 && !wasCut && !hasPreviousFiles(facts) && unused.length === 0) {
      return ctx.learn(machine, {
        files: Object.fromEntries(all.map((f) => [f.path, sha256(f.content)])),
      })
    }

    const later = new Map(
      [...actions].filter(([unit]) => isOfEntry(unit) && leavesVirtualIp(ctx, facts)),
    )
    const onLoopback = hasProxyOnLoopback(ctx, machine)
    if (onLoopback && actions.has(apiSocket)) {
      await (later.has(apiSocket) ? startInterimProxy(ctx, machine) : stopInterimProxy(ctx, facts))
    }

    await notifyUnits(
      ctx,
      machine,
      new Map([...actions].filter(([unit]) => !later.has(unit))),
      previous,
      wasCut,
    )

    if (!onLoopback && hadProxyOnLoopback(previous)) await startInterimProxy(ctx, machine)
    if (outdatedUnits(ctx, facts).includes('kubelet.service')) await waitForNode(ctx, machine)
    if (later.size > 0) {
      await target.write([
        previousFile(previous.filter(({ unit = '' }) => isOfEntry(unit))),
        pendingFile(later),
      ])
    } else if (actions.size > 0) {
      await target.sh(nothingPending)
    }

    // Not while a program still runs with a configuration that refers to them.
    if (later.size === 0 && hasPreviousFiles(facts)) {
      await target.sh(removePreviousFiles, { timeoutMs: 30_000 })
    }
    await removePullFiles(ctx, machine, unused)
    ctx.forget(machine)
  },
}

const keepOwnersFiles = async (
  ctx: StepContext,
  machine: string,
  paths: readonly string[],
): Promise<void> => {
  if (ctx.fleet.isLab || paths.length === 0) return
  await ctx.fleet.machine(machine).sh(keepCopies(paths), { timeoutMs: 30_000 })
  const text = `replaced ${paths.join(', ')}; the previous files are kept with the suffix .before-quorate`
  ctx.emit({ type: 'note', level: 'warning', text, machine })
}
