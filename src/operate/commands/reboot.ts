// `quorate machine reboot`: a rolling reboot that keeps the cluster available. The baseline is the
// cluster's health before the command, and `baseline.absent` lists its unreachable workers.

import { monotonicMs } from '../../base/clock.js'
import { checkCluster } from '../../check/run-checks.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import type { Interval } from '../../drill/probes/samples.js'
import { readBootId } from '../../machine/boot-id.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { CheckResult } from '../../model/check.js'
import { nodes, withoutMachines } from '../../model/cluster.js'
import type { ClientStats } from '../../model/event.js'
import type { Plan } from '../../model/plan.js'
import { type Problem, problem } from '../../model/problem.js'
import { rebootStages } from '../../plan/reboot-phases.js'
import { buildRebootWork, type RebootTargets } from '../../steps/reboot.js'
import type { StepWork } from '../../steps/step.js'
import type { Target } from '../access/cluster-target.js'
import { findMaintenanceTarget } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import type { Session } from '../access/session.js'
import { isWorkerOnly } from '../change/baseline.js'
import { createMaintenanceChecks, getObserveOptions } from '../change/check-steps.js'
import type { ChangeOutcome, Proposal } from '../change/command.js'
import type { ChangeContext, HostsLocked } from '../change/context.js'
import { planTree, runTree, type StepTree } from '../change/engine.js'
import { createFailFastFleet } from '../change/fail-fast.js'
import { runMeasuredIfServing } from '../change/measured-change.js'
import { runChange } from '../change/path.js'
import { requireProbedApplications } from '../change/probed-applications.js'
import type { ChangeOptions, CommandOptions, Permissions, ProbeOptions } from '../options.js'
import {
  collectBootIds,
  forgetReboots,
  type RequestedReboots,
  readReboots,
  recordReboots,
  toBootIds,
} from './reboot-record.js'

export interface RebootRequest extends ProbeOptions {
  /** Names of the machines. An empty list means all machines. */
  machines: readonly string[]
  /** Reboot even if the cluster loses a service that no other machine provides. */
  force?: boolean
}

export interface RebootResult {
  cluster: string
  machines: string[]
  ms: number
  clients: ClientStats[]
  checks: CheckResult[]
}

/** `downtimes` receives the interval in which each machine is out of service. */
const buildRebootTree = (
  names: readonly string[],
  reboots: RebootTargets,
  checks: StepTree['work'],
  downtimes: Interval[] = [],
  hostLock?: HostsLocked,
): StepTree => {
  const work = buildRebootWork(reboots)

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
  { session: getSession, baseline }: ChangeContext,
  names: readonly string[],
): Promise<Problem[]> => {
  const session = await getSession()
  const hasNode = nodes(session.cluster).some(({ name }) => names.includes(name))
  const checkIds = ['machines/startup', ...(hasNode ? ['cluster/objects'] : [])]
  const cluster = withoutMachines(session.cluster, session.toleratedFailures?.workers ?? [])

  const results = await checkCluster({
    ...(await getObserveOptions(session)),
    cluster,
    fleet: createFailFastFleet(session.fleet, baseline),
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
  getReboots: (context: ChangeContext) => Promise<RequestedReboots>
}

const buildRebootProposal = async (
  file: string | undefined,
  { machines, force = false }: RebootRequest,
  { emit }: CommandOptions,
): Promise<RebootProposal> => {
  const target = await findMaintenanceTarget(file, emit, machines)
  const { cluster, provider, state } = target
  const selectedMachines =
    machines.length === 0
      ? cluster.machines.map(({ name }) => name)
      : machines.map((name) => getMachineByName(cluster.machines, name).name)

  await requireRunning(target, `machine reboot ${selectedMachines.join(' ')}`)

  // When all machines are rebooted, a worker that is down is skipped, unless an interrupted command
  // was rebooting it or the provider can power it on.
  const interruptedReboots = Object.keys(await readReboots(state))
  const isRequired = (name: string): boolean =>
    interruptedReboots.includes(name) ||
    provider.power !== undefined ||
    !isWorkerOnly(getMachineByName(cluster.machines, name))
  const requiredMachines =
    machines.length > 0 ? selectedMachines : selectedMachines.filter(isRequired)

  let cachedReboots: Promise<RequestedReboots> | undefined

  const getReboots: RebootProposal['getReboots'] = ({ session, baseline }) => {
    const names = selectedMachines.filter((name) => !baseline.absent.includes(name))
    cachedReboots ??= session().then((openSession) => collectBootIds(openSession, provider, names))
    return cachedReboots
  }

  return {
    target,
    getReboots,
    intent: {
      kind: 'maintenance',
      machines: requiredMachines,
      stoppedMachines: selectedMachines,
      canRepair: true,
      force,
    },
    validate: async (context) =>
      force || context.baseline.checks.length === 0
        ? []
        : validateStartup(context, selectedMachines),
    plan: async (context) => {
      const [session, oldBootIds] = await Promise.all([
        context.session(),
        getReboots(context).then(toBootIds),
      ])

      const tree = buildRebootTree(
        Object.keys(oldBootIds),
        { before: oldBootIds },
        createMaintenanceChecks(session),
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
    const bootId = await readBootId(fleet.machine(name), 3000)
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
): Promise<RebootResult> => {
  const startedMs = performance.now()
  // Throws for an invalid URL before anything changes.
  parseProbes(request.probes)

  const proposal = await buildRebootProposal(file, request, options)
  const { cluster, provider, state } = proposal.target

  const run = async (
    context: ChangeContext,
    plan: Plan | undefined,
  ): Promise<Omit<RebootResult, 'ms'>> => {
    const [session, reboots] = await Promise.all([context.session(), proposal.getReboots(context)])
    const oldBootIds = toBootIds(reboots)
    const names = Object.keys(oldBootIds)
    await reportEarlierProgress(session, oldBootIds, options)

    let checks: CheckResult[] = []
    const checkWork = createMaintenanceChecks(session, (results) => {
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

    const { clients } = await runMeasuredIfServing(session, provider, reboot, {
      away: downtimes,
      probes: request.probes,
    })
    await forgetReboots(state, names)
    return { cluster: cluster.name, machines: names, clients, checks }
  }

  const getOutcome = ({ machines, checks }: Omit<RebootResult, 'ms'>): ChangeOutcome => ({
    changed: machines.length,
    checks,
  })

  const result = await runChange(
    {
      ...proposal,
      verb: 'machine reboot',
      checkPreconditions: (context) => requireProbedApplications(context, request),
      run,
      getOutcome,
    },
    proposal.target,
    withForcePermissions(options, request),
  )

  return { ...result, ms: performance.now() - startedMs }
}
