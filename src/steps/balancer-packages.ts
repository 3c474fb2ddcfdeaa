import { guestScript } from '../machine/guest-script.js'
import { packageScript } from '../machine/package-script.js'
import { pick } from '../machine/ssh-fleet.js'
import { balancers } from '../model/cluster.js'
import { type Problem, ProblemError, problem, problemError } from '../model/problem.js'
import { proxyIn } from '../model/proxy.js'
import { othersWithManager } from './balancer.js'
import type { StepContext } from './context.js'
import { type NewerVersion, updateText } from './newer-version.js'
import { managerOn } from './packaged-programs.js'
import type { StepWork } from './step.js'

const packagesOf = {
  haproxy: 'haproxy',
  nginx: 'nginx nginx-common nginx-light libnginx-mod-stream',
}

/** Installs the packages. A second command waits for it. */
const unit = 'quorate-update-packages'
const lookMs = 300_000
const updateMs = 900_000

/** What an update of the packages of one machine changes. */
export interface PackageUpdate {
  packages: NewerVersion[]
  /**
   * Packages whose installation was interrupted, and services that still run the previous program.
   */
  unfinished: string[]
  /** A package list could not be read, so newer versions may be missing. */
  stale: boolean
}

/** Parses the output of guest/install/newer-packages.sh. */
export const parsePackageUpdate = (text: string): PackageUpdate => {
  const found: PackageUpdate = { packages: [], unfinished: [], stale: false }
  for (const line of text.split('\n')) {
    const [, name = '', from = '', to = ''] = /^Inst (\S+) (?:\[(\S+)\] )?\((\S+)/.exec(line) ?? []
    const [word, subject = ''] = line.split(' ')
    if (name) {
      found.packages.push({ name, from, to })
    } else if (word === 'Conf' && !found.packages.some((candidate) => candidate.name === subject)) {
      found.unfinished.push(subject)
    } else if (word === 'Restart') {
      found.unfinished.push(subject)
    } else if (word === 'Stale') {
      found.stale = true
    }
  }

  return found
}

const managerAt = ({ cluster }: StepContext, machine: string) =>
  managerOn(cluster, pick(cluster.machines, machine))

const parametersFor = (ctx: StepContext, machine: string) => {
  const [proxy, manager] = [proxyIn(ctx.cluster), managerAt(ctx, machine)]
  const services = Object.entries(manager?.files.programs ?? {}).map(
    ([unit, path]) => `${unit.replace('.service', '')}:${path}`,
  )

  return {
    services: [`${proxy}:/usr/sbin/${proxy}`, ...services].join(' '),
    packages: [packagesOf[proxy], ...(manager?.packages.names ?? [])]
      .join(' ')
      .replaceAll('|', ' '),
    sources: manager?.packages.sources.join(' ') ?? '',
  }
}

const failed = (machine: string, stderr: string): ProblemError =>
  problemError('packages-not-updated', { output: stderr.trim().slice(-600) }, { machine })

const queryHost = async (ctx: StepContext, machine: string, refresh: boolean): Promise<string> => {
  const script = packageScript('install/newer-packages.sh', {
    ...parametersFor(ctx, machine),
    refresh: refresh ? 'yes' : '',
    unit,
  })

  const { exit, stdout, stderr } = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: lookMs, allowFailure: true })
  if (exit !== 0) throw failed(machine, stderr)

  return stdout
}

/**
 * Asks for newer versions of the packages of a load balancer. `refresh` reads the package lists
 * first. Throws packages-not-updated.
 */
export const findPackageUpdate = async (
  ctx: StepContext,
  machine: string,
  refresh: boolean,
): Promise<PackageUpdate> => parsePackageUpdate(await queryHost(ctx, machine, refresh))

/**
 * The units that stop during the update. A manager that can hold the address alone continues if no
 * other balancer runs. One that needs a majority would lose it.
 */
const handOver = async (
  ctx: StepContext,
  machine: string,
): Promise<{ units: readonly string[]; problem?: Problem }> => {
  const manager = managerAt(ctx, machine)
  if (!manager) return { units: [] }

  const [needed, others] = [
    manager.needed(balancers(ctx.cluster).length),
    await othersWithManager(ctx, machine),
  ]
  if (others.length >= needed) return { units: manager.units }
  if (needed === 1) return { units: [] }

  return {
    units: [],
    problem: problem(
      'update-needs-majority',
      { manager: manager.title, needed, others: others.length },
      { machine },
    ),
  }
}

/** Installs newer packages of a load balancer, after another one has taken the virtual IP. */
export const updateBalancerPackages: StepWork = {
  observe: async (ctx, machine) => {
    const { packages, unfinished } = await findPackageUpdate(ctx, machine, false)
    const reason = updateText(packages, unfinished)
    if (reason === '') return { state: 'done' }

    const refusal = (await handOver(ctx, machine)).problem
    return refusal
      ? { state: 'blocked', problem: refusal }
      : { state: 'todo', reason, interrupts: ['entry'] }
  },
  run: async (ctx, machine) => {
    const { services, packages } = parametersFor(ctx, machine)
    const output = await queryHost(ctx, machine, false)
    const newer = parsePackageUpdate(output).packages.map(({ name }) => name)
    const own = new Set([...packages.split(' '), ...(output.match(/(?<=^Part )\S+/gm) ?? [])])
    const { units, problem: refusal } = await handOver(ctx, machine)
    if (refusal) throw new ProblemError(refusal)

    const script = packageScript('install/update-balancer.sh', {
      services,
      // apt would mark other packages, which these depend on, as installed by hand.
      packages: [...own].filter((name) => newer.includes(name)).join(' '),
      hand_over: units.join(' '),
    })

    const target = ctx.fleet.machine(machine)
    const { exit, stderr } = await target.sh(guestScript('install/run-unit.sh', { unit, script }), {
      timeoutMs: updateMs,
      allowFailure: true,
    })

    ctx.forget(machine)
    if (exit !== 0) throw failed(machine, stderr)
  },
}
