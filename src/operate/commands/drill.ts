// Drills a lab, or hosts that quorate reaches over SSH.

import { existsSync } from 'node:fs'
import { requireReadyForDrill } from '../../drill/drill.js'
import { predictFaultImpacts } from '../../drill/fault-impacts.js'
import { detectForeignVirtualIp } from '../../drill/faults/foreign-virtual-ip.js'
import { findLocalHosts } from '../../drill/faults/local-machines.js'
import { requireConfirmation } from '../../drill/guard.js'
import { createPredictor } from '../../drill/outage-limits.js'
import { type DrillSelection, planDrill } from '../../drill/plan-drill.js'
import type { Placement } from '../../drill/plan-replica-losses.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import { readPlacement } from '../../drill/read-placement.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findRunningTarget, withSession } from '../access/find-target.js'
import { getCurrentAccess, openSession } from '../access/session.js'
import type { ChangeContext } from '../change/context.js'
import { runChange } from '../change/path.js'
import { requireProbedApplications } from '../change/probed-applications.js'
import type { CommandOptions } from '../options.js'
import { getDrillsDir, getStateDir } from '../state/state.js'
import { discoverForDrill } from './drill-discovery.js'
import { buildDrillEnvironment } from './drill-environment.js'
import { getDrillOutcome, prepareRun } from './drill-records.js'
import type { Drilled, DrillPreview, DrillRequest } from './drill-request.js'
import { getTargetScope } from './drill-scope.js'

/** A lab gets the prefix `lab/` if a cluster on hosts has the same name. */
const getClusterArgument = ({ cluster: { name }, provider }: Target): string => {
  const isAmbiguous = provider.isLocal && existsSync(getStateDir(name, 'hosts').dir)
  return isAmbiguous ? `lab/${name}` : name
}

/**
 * Injects faults into a running cluster, one at a time, measures the effect on clients, evaluates
 * the records and writes reports. Throws drill-not-confirmed without a confirmation,
 * ambiguous-machine-name if two machines in its scope have the same name, probe-invalid,
 * probe-not-answering, drill-during-change, drill-cluster-unhealthy, cluster-locked during another
 * change, record-not-written if the run directory is not writable.
 */
export const drill = async (file: string | undefined, options: DrillRequest): Promise<Drilled> => {
  const { emit } = options
  const target = await findRunningTarget(file, emit)
  const { cluster, provider, state } = target
  const scope = getTargetScope(target)

  if (!options.dryRun || options.confirm !== undefined) {
    requireConfirmation(provider.isLocal, cluster.name, options.confirm)
  }

  const drillsDir = getDrillsDir(cluster.name, state.providerName)
  const preparedRun = await prepareRun(options, drillsDir, [getClusterArgument(target)])
  provider.prioritiseMeasurement()

  const run = async ({ options: { signal, whileRebooting } }: ChangeContext): Promise<Drilled> => {
    // The session has its own signal, because faults must be reverted even after an interrupt.
    const session = await openSession(target, {
      emit,
      signal: new AbortController().signal,
      bundleDigest: '',
      readOnly: true,
    })

    try {
      const environment = await buildDrillEnvironment(session, provider, scope, options)
      const record = (): Promise<Drilled> => preparedRun.record(environment, signal)

      const mayLoseAllLocks = options.powerSwitch && options.select.loseQuorum
      const names = cluster.machines.map(({ name }) => name)
      return await (mayLoseAllLocks && whileRebooting ? whileRebooting(names, record) : record())
    } finally {
      await session.close()
      await scope.fleet.close()
    }
  }

  const checkPreconditions = async (context: ChangeContext): Promise<void> => {
    try {
      await preparedRun.requireUnused()

      const session = await context.session()
      const environment = await buildDrillEnvironment(session, provider, scope, options)
      await requireReadyForDrill(environment, options)
      await requireProbedApplications(context, options)
    } finally {
      await scope.fleet.close()
    }
  }

  const intent = { kind: 'drill', force: options.force === true } as const
  return runChange(
    { verb: 'drill', intent, checkPreconditions, run, getOutcome: getDrillOutcome },
    target,
    options,
  )
}

/**
 * Lists the faults that a drill would inject. Rediscovers an observed cluster, and the next drill
 * uses that result, unless this is a dry run.
 */
export const planFaults = async (
  file: string | undefined,
  select: DrillSelection,
  request: Pick<CommandOptions, 'emit'> & Partial<DrillRequest>,
): Promise<DrillPreview> => {
  const options = { signal: new AbortController().signal, ...request }
  const { target, now } = await discoverForDrill(
    await findRunningTarget(file, options.emit),
    options,
  )
  const { isLocal: lab } = target.provider
  const scope = getTargetScope(target)

  try {
    const cluster = await detectForeignVirtualIp(scope.cluster, scope.fleet)
    const hasPowerSwitch = !lab && options.powerSwitch !== undefined
    const predict = createPredictor(cluster, options)
    const makePlan = (localMachines: string[], placement?: Placement): DrillPreview['plan'] => {
      const hostsState = { ...now, hasPowerSwitch, localMachines }
      return planDrill(cluster, lab, select, predict, {}, hostsState, placement)
    }

    // Only a plan that takes machines away, or may do so for a probe, needs more facts.
    const draft = makePlan([])
    const probes = parseProbes(options.probes)
    if (probes.length === 0 && !draft.steps.some(({ allowedVictims }) => allowedVictims))
      return { cluster, lab, plan: draft }

    const localMachines = lab ? [] : await findLocalHosts(scope)
    const sessionTarget = createTarget(target.cluster, target.state.providerName)

    return await withSession(sessionTarget, options, async (session) => {
      const { endpoint } = (await getCurrentAccess(session)).connections
      const placement = await readPlacement(endpoint, cluster, probes, options.signal)
      const plan = makePlan(localMachines, placement)
      const impacts = await predictFaultImpacts(plan, endpoint, options.signal)

      return { cluster, lab, plan, impacts }
    })
  } finally {
    await scope.fleet.close()
  }
}
