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
import type { Session } from '../access/session.js'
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
  /** Names of the machines. An empty list means all machines. */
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

/** `downtimes` receives the interval in which each machine is out of service. */
const buildRebootTree = (
  names: readonly string[],
  reboots: Reboots,
  checks: Tree['work'],
  downtimes: Interval[] = [],
  hostLock?: HostsLocked,
): Tree => {
  const work = rebootWork(reboots)

  const run: StepWork['run'] = async (ctx, machine) => {
    const downtime = { label: machine, fromMs: monotonicMs(), toMs: Number.POSITIVE_INFINITY }
    downtimes.push(downtime)
    const reboot = (): Promise<void> => work.run(ctx, machine)
    await (hostLock?.whileRebooting?.(machine, reboot) ?? reboot())
    downtime.toMs = monotonicMs()
  }

  return {
    stages: rebootStages(new Set(names)),
    work: { 'reboot/machine': { ...work, run }, ...checks },
  }
}

/** Finds components that are running now, but would not start again after a reboot. */
const validateStartup = async (
  { session: getSession, baseline }: Context,
  names: readonly string[],
): Promise<Problem[]> => {
  const session = await getSession()
  const hasNode = nodes(session.cluster).some(({ name }) => names.includes(name))
  const checkIds = ['machines/startup', ...(hasNode ? ['cluster/objects'] : [])]
  const cluster = withoutMachines(session.cluster, session.excused?.workers ?? [])

  const results = await checkCluster({
    ...(await observing(session)),
    cluster,
    fleet: failingFast(session.fleet, baseline),
    only: checkIds,
  })

  const affectsRebootedMachine = ({ machines }: CheckResult): boolean =>
    machines?.some((name) => names.includes(name)) ?? true

  return results
    .filter((result) => result.verdict === 'False' && affectsRebootedMachine(result))
    .map(({ claim, evidence }) => problem('reboot-not-survived', { claim, evidence }))
}

interface RebootProposal extends Proposal {
  target: Target
  /** The machines, and their boot IDs before the reboot. */
  getReboots: (context: Context) => Promise<RequestedReboots>
}

const buildRebootProposal = async (
  file: string | undefined,
  { machines, force = false }: RebootRequest,
  { emit }: CommandOptions,
): Promise<RebootProposal> => {
  const target = await findOperated(file, emit, machines)
  const { cluster, provider, state } = target
  const selectedMachines =
    machines.length === 0
      ? cluster.machines.map(({ name }) => name)
      : machines.map((name) => pick(cluster.machines, name).name)

  await requireRunning(target, `machine reboot ${selectedMachines.join(' ')}`)

  // When all machines are rebooted, a worker that is down is skipped, unless an interrupted command
  // was rebooting it or the provider can power it on.
  const interruptedReboots = Object.keys(await readReboots(state))
  const isRequired = (name: string): boolean =>
    interruptedReboots.includes(name) ||
    provider.power !== undefined ||
    !isOnlyWorker(pick(cluster.machines, name))
  const requiredMachines =
    machines.length > 0 ? selectedMachines : selectedMachines.filter(isRequired)

  let cachedReboots: Promise<RequestedReboots> | undefined

  const getReboots: RebootProposal['getReboots'] = ({ session, baseline }) => {
    const names = selectedMachines.filter((name) => !baseline.absent.includes(name))
    cachedReboots ??= session().then((openSession) => bootIdsBefore(openSession, provider, names))
    return cachedReboots
  }

  return {
    target,
    getReboots,
    intent: {
      kind: 'maintenance',
      machines: requiredMachines,
      stops: selectedMachines,
      repairs: true,
      force,
    },
    validate: async (context) =>
      force || context.baseline.checks.length === 0
        ? []
        : validateStartup(context, selectedMachines),
    plan: async (context) => {
      const [session, oldBootIds] = await Promise.all([
        context.session(),
        getReboots(context).then(idsOf),
      ])

      const tree = buildRebootTree(
        Object.keys(oldBootIds),
        { before: oldBootIds },
        checksAfterMaintenance(session),
      )
      return planTree(session, tree)
    },
  }
}

/** For compatibility, --force also accepts the loss of pods. */
const withForcePermissions = <Options extends Permissions>(
  options: Options,
  { force }: RebootRequest,
): Options => (force ? { ...options, acceptLoss: true } : options)

/** Tells the user how many machines an interrupted command has already rebooted. */
const reportEarlierProgress = async (
  { fleet }: Session,
  oldBootIds: Record<string, string>,
  options: CommandOptions,
): Promise<void> => {
  const hasRebooted = async (name: string): Promise<boolean> => {
    const bootId = await bootIdOf(fleet.machine(name), 3000)
    return bootId !== undefined && bootId !== oldBootIds[name]
  }

  const results = await Promise.all(Object.keys(oldBootIds).map(hasRebooted))
  const rebootedCount = results.filter(Boolean).length
  if (rebootedCount === 0) return

  const text = `continues: ${rebootedCount} of ${results.length} machines were rebooted`
  options.emit({ type: 'note', level: 'info', text })
}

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

  const proposal = await buildRebootProposal(file, request, options)
  const { cluster, provider, state } = proposal.target

  const run = async (context: Context, plan: Plan | undefined): Promise<Omit<Rebooted, 'ms'>> => {
    const [session, reboots] = await Promise.all([context.session(), proposal.getReboots(context)])
    const oldBootIds = idsOf(reboots)
    const names = Object.keys(oldBootIds)
    await reportEarlierProgress(session, oldBootIds, options)

    let checks: CheckResult[] = []
    const checkWork = checksAfterMaintenance(session, (results) => {
      checks = results
    })

    const { power } = provider
    const powerOn = async (name: string): Promise<void> => {
      if (await provider.isPoweredOff(name)) await power?.powerOn(name)
    }

    const downtimes: Interval[] = []
    const tree = buildRebootTree(
      names,
      { before: oldBootIds, ...(power ? { powerOn } : {}) },
      checkWork,
      downtimes,
      context.options,
    )

    const reboot = async (): Promise<void> => {
      await recordReboots(state, reboots)
      await runTree(session, tree, plan)
    }

    const { clients } = await whileMeasuring(session, provider, reboot, {
      away: downtimes,
      probes: request.probes,
    })
    await forgetReboots(state, names)
    return { cluster: cluster.name, machines: names, clients, checks }
  }

  const getOutcome = ({ machines, checks }: Omit<Rebooted, 'ms'>): Outcome => ({
    changed: machines.length,
    checks,
  })

  const result = await change(
    { ...proposal, verb: 'machine reboot', run, getOutcome },
    proposal.target,
    withForcePermissions(options, request),
  )

  return { ...result, ms: performance.now() - startedMs }
}
