// Updates the operating system packages of a load balancer: the proxy (haproxy or nginx) and the
// virtual IP manager (keepalived or Pacemaker).

import { guestScript } from '../machine/guest-script.js'
import { retryAfterPackageLock } from '../machine/package-lock.js'
import { packageScript } from '../machine/package-script.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import { balancers } from '../model/cluster.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import { getProxyKind } from '../model/proxy.js'
import { listVipPeers } from './balancer.js'
import type { StepContext } from './context.js'
import { describeVersionUpdates, type NewerVersion } from './newer-version.js'
import { findMachineVipManager } from './packaged-binaries.js'
import type { StepWork } from './step.js'

const proxyPackages = {
  haproxy: 'haproxy',
  nginx: 'nginx nginx-common nginx-light libnginx-mod-stream',
}

/** The systemd unit that installs the packages. A later quorate command waits for it to finish. */
const updateUnit = 'quorate-update-packages'
const queryTimeoutMs = 300_000
const updateTimeoutMs = 900_000

/** What a package update would change on one machine. */
export interface PackageUpdate {
  packages: NewerVersion[]
  /** Packages whose installation was interrupted, and services that still run the old binary. */
  unfinished: string[]
  /** A package list could not be read, so newer versions may be missing. */
  stale: boolean
}

/**
 * Parses the output of guest/install/newer-packages.sh: apt's `Inst` (would install) and `Conf`
 * (would configure) lines, and the script's own `Restart` and `Stale` lines.
 */
export const parsePackageUpdate = (text: string): PackageUpdate => {
  const update: PackageUpdate = { packages: [], unfinished: [], stale: false }

  for (const line of text.split('\n')) {
    const [, name = '', from = '', to = ''] = /^Inst (\S+) (?:\[(\S+)\] )?\((\S+)/.exec(line) ?? []
    const [keyword, subject = ''] = line.split(' ')

    if (name) {
      update.packages.push({ name, from, to })
    } else if (keyword === 'Conf') {
      const hasNewerVersion = update.packages.some((candidate) => candidate.name === subject)
      if (!hasNewerVersion) update.unfinished.push(subject)
    } else if (keyword === 'Restart') {
      update.unfinished.push(subject)
    } else if (keyword === 'Stale') {
      update.stale = true
    }
  }

  return update
}

const findManager = ({ cluster }: StepContext, machine: string) =>
  findMachineVipManager(cluster, getMachineByName(cluster.machines, machine))

const buildScriptParameters = (ctx: StepContext, machine: string) => {
  const proxy = getProxyKind(ctx.cluster)
  const manager = findManager(ctx, machine)

  const managerServices = Object.entries(manager?.files.binaries ?? {}).map(
    ([unit, path]) => `${unit.replace('.service', '')}:${path}`,
  )
  const managerPackages = manager?.packages.names ?? []

  return {
    services: [`${proxy}:/usr/sbin/${proxy}`, ...managerServices].join(' '),
    packages: [proxyPackages[proxy], ...managerPackages].join(' ').replaceAll('|', ' '),
    sources: manager?.packages.sources.join(' ') ?? '',
  }
}

const createUpdateError = (machine: string, stderr: string): ProblemError =>
  problemError('packages-not-updated', { output: stderr.trim().slice(-600) }, { machine })

const queryPackages = async (
  ctx: StepContext,
  machine: string,
  refresh: boolean,
): Promise<string> => {
  const script = packageScript('install/newer-packages.sh', {
    ...buildScriptParameters(ctx, machine),
    refresh: refresh ? 'yes' : '',
    unit: updateUnit,
  })

  const { exit, stdout, stderr } = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: queryTimeoutMs, allowFailure: true })
  if (exit !== 0) throw createUpdateError(machine, stderr)

  return stdout
}

/**
 * Looks for newer versions of the load balancer packages on a machine. With `refresh`, it updates
 * the package lists first. Throws packages-not-updated.
 */
export const findPackageUpdate = async (
  ctx: StepContext,
  machine: string,
  refresh: boolean,
): Promise<PackageUpdate> => parsePackageUpdate(await queryPackages(ctx, machine, refresh))

/**
 * Decides which units to stop during the update, so that the virtual IP moves to another load
 * balancer. If too few others are running, a virtual IP manager that can hold the address alone
 * keeps running. A manager that needs a majority would lose it, so the update is refused.
 */
const planHandover = async (
  ctx: StepContext,
  machine: string,
): Promise<{ units: readonly string[]; problem?: Problem }> => {
  const manager = findManager(ctx, machine)
  if (!manager) return { units: [] }

  const requiredCount = manager.needed(balancers(ctx.cluster).length)
  const runningPeers = await listVipPeers(ctx, machine)
  if (runningPeers.length >= requiredCount) return { units: manager.units }
  if (requiredCount === 1) return { units: [] }

  return {
    units: [],
    problem: problem(
      'update-needs-majority',
      { manager: manager.title, needed: requiredCount, others: runningPeers.length },
      { machine },
    ),
  }
}

const updatePackages = async (ctx: StepContext, machine: string): Promise<void> => {
  const { services, packages } = buildScriptParameters(ctx, machine)
  const output = await queryPackages(ctx, machine, false)
  const upgradablePackages = parsePackageUpdate(output).packages.map(({ name }) => name)
  const relatedPackages = output.match(/(?<=^Part )\S+/gm) ?? []
  const balancerPackages = new Set([...packages.split(' '), ...relatedPackages])

  const { units, problem: refusal } = await planHandover(ctx, machine)
  if (refusal) throw new ProblemError(refusal)

  const script = packageScript('install/update-balancer.sh', {
    services,
    // Dependencies are not listed, because apt would mark them as manually installed.
    packages: [...balancerPackages].filter((name) => upgradablePackages.includes(name)).join(' '),
    hand_over: units.join(' '),
  })

  const target = ctx.fleet.machine(machine)
  const { exit, stderr } = await target.sh(
    guestScript('install/run-unit.sh', { unit: updateUnit, script }),
    {
      timeoutMs: updateTimeoutMs,
      allowFailure: true,
    },
  )

  ctx.invalidateCache(machine)
  if (exit !== 0) throw createUpdateError(machine, stderr)
}

/** Updates the packages of a load balancer, after handing the virtual IP over to another one. */
export const updateBalancerPackages: StepWork = {
  observe: async (ctx, machine) => {
    const { packages, unfinished } = await findPackageUpdate(ctx, machine, false)
    const reason = describeVersionUpdates(packages, unfinished)
    if (reason === '') return { state: 'done' }

    const { problem: refusal } = await planHandover(ctx, machine)
    if (refusal) return { state: 'blocked', problem: refusal }

    return { state: 'todo', reason, interrupts: ['entry'] }
  },
  // The other load balancers can fail during a wait, so each attempt plans its own handover.
  run: (ctx, machine) =>
    retryAfterPackageLock(ctx.fleet.machine(machine), () => updatePackages(ctx, machine), {
      signal: ctx.signal,
    }),
}
