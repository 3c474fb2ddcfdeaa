import { monotonicMs } from '../../base/clock.js'
import { checkCluster } from '../../check/run-checks.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import type { Interval } from '../../drill/probes/samples.js'
import { bootIdOf } from '../../machine/boot-id.js'
import { pick } from '../../machine/ssh-fleet.js'
import type { CheckResult } from '../../model/check.js'
import { nodes, withoutMachines } from '../../model/cluster.js'
import type { ClientFigures } from '../../model/event.js'
import type { Plan } from '../../model/plan.js'
import { type Problem, problem } from '../../model/problem.js'
import { rebootStages } from '../../plan/reboot-phases.js'
import { type Reboots, rebootWork } from '../../steps/reboot.js'
import type { StepWork } from '../../steps/step.js'
import type { Target } from '../access/place.js'
import { requireRunning } from '../access/running.js'
import { findOperated } from '../access/target.js'
import { isOnlyWorker } from '../change/baseline.js'
import { checksAfterMaintenance, observing } from '../change/claims-work.js'
import type { Outcome, Proposal } from '../change/command.js'
import type { Context, HostsLocked } from '../change/context.js'
import { planTree, runTree, type Tree } from '../change/engine.js'
import { failingFast } from '../change/fail-fast.js'
import { whileMeasuring } from '../change/measured-change.js'
import { change } from '../change/path.js'
import type { ChangeOptions, CommandOptions, Permissions, ProbeOptions } from '../options.js'
import {
  bootIdsBefore,
  forgetReboots,
  idsOf,
  type RequestedReboots,
  readReboots,
  recordReboots,
} from './reboot-record.js'

export interface RebootRequest extends ProbeOptions {
  /** Names of the machines. Empty = all machines. */
  machines: readonly string[]
  /** Reboot even if the cluster loses a service that no other machine provides. */
  force?: boolean
}

export interface Rebooted {
  cluster: string
  machines: string[]
  ms: number
  clients: ClientFigures[]
  checks: CheckResult[]
}

/** `away` receives the interval in which each machine is out of service. */
const treeOf = (
  names: readonly string[],
  reboots: Reboots,
  checks: Tree['work'],
  away: Interval[] = [],
  locked?: HostsLocked,
): Tree => {
  const work = rebootWork(reboots)

  const run: StepWork['run'] = async (ctx, machine) => {
    const time = { label: machine, fromMs: monotonicMs(), toMs: Number.POSITIVE_INFINITY }
    away.push(time)
    const reboot = (): Promise<void> => work.run(ctx, machine)
    await (locked?.whileRebooting?.(machine, reboot) ?? reboot())
    time.toMs = monotonicMs()
  }

  return {
    stages: rebootStages(new Set(names)),
    work: { 'reboot/machine': { ...work, run }, ...checks },
  }
}

/** What runs now, but would not start again. */
const validateStartup = async (
  { session: open, baseline }: Context,
  names: readonly string[],
): Promise<Problem[]> => {
  const session = await open()
  const hasNode = nodes(session.cluster).some(({ name }) => names.includes(name))
  const only = ['machines/startup', ...(hasNode ? ['cluster/objects'] : [])]
  const cluster = withoutMachines(session.cluster, session.excused?.workers ?? [])

  const results = await checkCluster({
    ...(await observing(session)),
    cluster,
    fleet: failingFast(session.fleet, baseline),
    only,
  })

  return results.flatMap(({ verdict, claim, evidence, machines }) =>
    verdict === 'False' && (machines?.some((name) => names.includes(name)) ?? true)
      ? [problem('reboot-not-survived', { claim, evidence })]
      : [],
  )
}

interface Reboot extends Proposal {
  target: Target
  /** The machines, and their boot IDs before the reboot. */
  requested: (context: Context) => Promise<RequestedReboots>
}

const proposalToReboot = async (
  file: string | undefined,
  { machines, force = false }: RebootRequest,
  { emit }: CommandOptions,
): Promise<Reboot> => {
  const target = await findOperated(file, emit, machines)
  const { cluster, provider, state } = target
  const all =
    machines.length === 0
      ? cluster.machines.map(({ name }) => name)
      : machines.map((name) => pick(cluster.machines, name).name)

  await requireRunning(target, `machine reboot ${all.join(' ')}`)
  // Of all machines, a worker that is down is left out, unless an interrupted command was rebooting
  // it.
  const begun = Object.keys(await readReboots(state))
  const named =
    machines.length > 0
      ? all
      : all.filter(
          (name) =>
            begun.includes(name) || provider.power || !isOnlyWorker(pick(cluster.machines, name)),
        )

  let requesting: Promise<RequestedReboots> | undefined

  const requested: Reboot['requested'] = ({ session, baseline }) => {
    const names = all.filter((name) => !baseline.absent.includes(name))
    requesting ??= session().then((opened) => bootIdsBefore(opened, provider, names))
    return requesting
  }

  return {
    target,
    requested,
    intent: { kind: 'maintenance', machines: named, stops: all, repairs: true, force },
    validate: async (context) =>
      force || context.baseline.checks.length === 0 ? [] : validateStartup(context, all),
    plan: async (context) => {
      const [session, before] = await Promise.all([
        context.session(),
        requested(context).then(idsOf),
      ])

      return planTree(
        session,
        treeOf(Object.keys(before), { before }, checksAfterMaintenance(session)),
      )
    },
  }
}

/** --force has accepted the loss of pods since the first release. */
const permitted = <Options extends Permissions>(
  options: Options,
  { force }: RebootRequest,
): Options => (force ? { ...options, acceptLoss: true } : options)

/**
 * Reboots machines of a running cluster in batches (plan/maintenance-phases.ts). Before each
 * reboot, other machines take over its services. After each reboot, the checks must be no worse
 * than before. After an interruption, another call continues with the remaining machines. Throws
 * unknown-machine and the refusals of the guards before any change.
 */
export const rebootMachines = async (
  file: string | undefined,
  request: RebootRequest,
  options: ChangeOptions,
): Promise<Rebooted> => {
  const startedMs = performance.now()
  parseProbes(request.probes)

  const proposal = await proposalToReboot(file, request, options)
  const { cluster, provider, state } = proposal.target

  const run = async (context: Context, plan: Plan | undefined): Promise<Omit<Rebooted, 'ms'>> => {
    const [session, requested] = await Promise.all([context.session(), proposal.requested(context)])
    const before = idsOf(requested)
    const names = Object.keys(before)
    const now = await Promise.all(names.map((name) => bootIdOf(session.fleet.machine(name), 3000)))
    const done = names.filter((name, i) => ![undefined, before[name]].includes(now[i])).length
    if (done > 0) {
      options.emit({
        type: 'note',
        level: 'info',
        text: `continues: ${done} of ${names.length} machines were rebooted`,
      })
    }

    let checks: CheckResult[] = []
    const claims = checksAfterMaintenance(session, (results) => {
      checks = results
    })

    const { power } = provider
    const powerOn = async (name: string): Promise<void> => {
      if (await provider.isPoweredOff(name)) await power?.powerOn(name)
    }

    const away: Interval[] = []
    const tree = treeOf(
      names,
      { before, ...(power ? { powerOn } : {}) },
      claims,
      away,
      context.options,
    )

    const reboot = async (): Promise<void> => {
      await recordReboots(state, requested)
      await runTree(session, tree, plan)
    }

    const { clients } = await whileMeasuring(session, provider, reboot, {
      away,
      probes: request.probes,
    })
    await forgetReboots(state, names)
    return { cluster: cluster.name, machines: names, clients, checks }
  }

  const outcomeOf = ({ machines, checks }: Omit<Rebooted, 'ms'>): Outcome => ({
    changed: machines.length,
    checks,
  })

  const result = await change(
    { ...proposal, verb: 'machine reboot', run, outcomeOf },
    proposal.target,
    permitted(options, request),
  )

  return { ...result, ms: performance.now() - startedMs }
}
