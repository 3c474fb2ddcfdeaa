// `drill` and `heal` for any cluster, with only a kubeconfig and the operator's power switch.

import { describeError } from '../../base/describe-error.js'
import type { KubeconfigSource } from '../../client/kubeconfig-files.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import { TransportError } from '../../client/transport.js'
import { formatKubectlCommand, rejectKubeconfig } from '../../discover/load-kubeconfig.js'
import { requireReadyForDrill } from '../../drill/drill.js'
import { predictFaultImpacts } from '../../drill/fault-impacts.js'
import { createLeaseHeartbeats } from '../../drill/faults/power/heartbeat.js'
import {
  listRecordedMachines,
  type PowerAccess,
  restoreRecordedMachines,
} from '../../drill/faults/power/restore-power.js'
import type { UndoneFault } from '../../drill/faults/undo-open-faults.js'
import { requireConfirmation } from '../../drill/guard.js'
import {
  buildKubeconfigEnvironment,
  type KubeconfigEnvironment,
} from '../../drill/kubeconfig/environment.js'
import { removeOrphanedObjects, requireNoOtherDrill } from '../../drill/kubeconfig/namespace.js'
import { createReplacementSource } from '../../drill/kubeconfig/replacements.js'
import { planDrill } from '../../drill/plan-drill.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import { readPlacement } from '../../drill/read-placement.js'
import { withPower } from '../../drill/with-power.js'
import { formatShellCommand } from '../../machine/process.js'
import { type Problem, ProblemError, problemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import {
  type KubeconfigTarget,
  listKubeconfigFlags,
  withKubeconfigTarget,
} from '../access/kubeconfig-target.js'
import { DryRun } from '../change/dry-run.js'
import { planListedSteps } from '../change/listed-steps.js'
import { requireLocallyUnlocked, withLocalLocks } from '../change/locks.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { getDrillsDir, getPoweredOffDir } from '../state/state.js'
import { getDrillOutcome, prepareRun } from './drill-records.js'
import type { Drilled, DrillPreview, DrillRequest, PowerOptions } from './drill-request.js'
import { runHeal } from './heal.js'

export interface KubeconfigDrillRequest extends DrillRequest {
  probeImage?: string | undefined
}

type PreviewRequest = Omit<KubeconfigDrillRequest, 'listen'>

/** The usual hints name commands that need a cluster file. */
const withKubeconfigHint = (problem: Problem, source: KubeconfigSource): Problem => {
  const flags = formatShellCommand(listKubeconfigFlags(source))
  const kubectl = formatKubectlCommand(source)
  const inspect = `look at ${kubectl} get nodes,pods -A -o wide`

  const hints: Record<string, string> = {
    [problemCodes['drill-cluster-unhealthy']]:
      `${inspect}; --force-unhealthy starts without the faults that need what has failed`,
    [problemCodes['drill-redundancy-lost']]: inspect,
    [problemCodes['drill-overloads-cluster']]: inspect,
    [problemCodes['api-unreachable']]: inspect,
    [problemCodes['probe-not-answering']]: inspect,
    [problemCodes['probe-invalid']]:
      `write --probe http://NAME.NAMESPACE.svc:PORT/PATH; ${kubectl} get services -A lists them`,
    [problemCodes['load-client-ended']]: 'run the drill again',
    [problemCodes['machine-still-off']]:
      `turn on ${problem.data.machines}, or run quorate heal ${flags} --power-on COMMAND`,
  }

  const hint = hints[problem.code]
  return hint ? { ...problem, diagnosis: { causes: [], hint } } : problem
}

const withTarget = async <T>(
  source: KubeconfigSource,
  options: CommandOptions,
  work: (target: KubeconfigTarget) => Promise<T>,
): Promise<T> => {
  try {
    return await withKubeconfigTarget(source, options, work)
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error
    throw new ProblemError(withKubeconfigHint(error.problem, source), { cause: error.cause })
  }
}

const getPower = (
  target: KubeconfigTarget,
  { powerSwitch, emit }: PowerOptions & CommandOptions,
): PowerAccess => {
  const getClient = async (): Promise<KubernetesClient> => (await target.getSession()).client

  return {
    powerSwitch,
    heartbeats: createLeaseHeartbeats(getClient),
    replacements: createReplacementSource(getClient),
    recordsDir: getPoweredOffDir(target.stateName),
    otherRecordsDirs: target.otherStateNames.map(getPoweredOffDir),
    emit,
  }
}

/** Throws cluster-locked, for example while an earlier release drills the cluster. */
const requireOtherNamesUnlocked = (target: KubeconfigTarget): Promise<void> =>
  requireLocallyUnlocked(target.otherStateNames.map((stateName) => ({ ...target, stateName })))

const openEnvironment = async (
  source: KubeconfigSource,
  target: KubeconfigTarget,
  request: PreviewRequest,
): Promise<KubeconfigEnvironment> => {
  const probes = parseProbes(request.probes)
  const session = await target.getSession()
  const power = getPower(target, request)

  try {
    const environment = await buildKubeconfigEnvironment(session, { ...request, probes })
    return { ...environment, ...withPower(environment, power, session.client) }
  } catch (error) {
    if (!(error instanceof ApiError || error instanceof TransportError)) throw error

    const records = await listRecordedMachines(power)
    if (records.length === 0) return rejectKubeconfig(source, request.signal)(error)

    const machines = records.map(({ machine }) => machine).join(', ')
    const reason = `the API fails (${describeError(error)})`
    throw problemError('machine-still-off', { machines, reason }, { cause: error })
  }
}

/** Like `planFaults`. Throws kubeconfig-not-usable and drill-not-permitted. */
export const planKubeconfigFaults = (
  source: KubeconfigSource,
  request: PreviewRequest,
): Promise<DrillPreview> =>
  withTarget(source, request, async (target) => {
    const environment = await openEnvironment(source, target, request)
    const { cluster, predict, probeImage, namespace } = environment
    const hostsState = { ...(await environment.readHostsState?.()), hasPowerSwitch: true }

    const { client } = await target.getSession()
    const probes = parseProbes(request.probes)
    const placement = await readPlacement(client, cluster, probes, request.signal)
    const plan = planDrill(cluster, false, request.select, predict, {}, hostsState, placement)

    const impacts = await predictFaultImpacts(plan, client, request.signal)
    return { cluster, lab: false, plan, impacts, probeImage, namespace }
  })

/** Like `drill`. Also throws drill-already-running, and the problems of `planKubeconfigFaults`. */
export const drillKubeconfig = (
  source: KubeconfigSource,
  request: KubeconfigDrillRequest,
): Promise<Drilled> =>
  withTarget(source, request, async (target) => {
    const { dryRun, confirm, probeImage, signal } = request
    if (!dryRun || confirm !== undefined) requireConfirmation(false, target.cluster.name, confirm)

    const flags = [
      ...listKubeconfigFlags(source),
      ...(probeImage ? ['--probe-image', probeImage] : []),
    ]
    const preparedRun = await prepareRun(request, getDrillsDir(target.stateName, 'hosts'), flags)
    const environment = await openEnvironment(source, target, request)
    await requireOtherNamesUnlocked(target)

    if (dryRun) {
      await requireLocallyUnlocked([target])
      await preparedRun.requireUnused()
      await requireReadyForDrill(environment, request)
      await requireNoOtherDrill((await target.getSession()).client)
      throw new DryRun(planListedSteps(target.cluster.name, 'quorate drill', []))
    }

    const record = async (): Promise<Drilled> => {
      await target.remember()
      return preparedRun.record(environment, signal)
    }
    const lockTarget = { ...target, cluster: environment.cluster }
    const lockOptions = { ...request, allowsObserved: true }
    const result = await withLocalLocks('drill', [lockTarget], lockOptions, record, getDrillOutcome)

    return result.problem
      ? { ...result, problem: withKubeconfigHint(result.problem, source) }
      : result
  })

const removeObjects = async (
  target: KubeconfigTarget,
  { emit }: CommandOptions,
): Promise<UndoneFault[]> => {
  try {
    const { client } = await target.getSession()
    for (const name of await removeOrphanedObjects(client)) {
      emit({
        type: 'note',
        level: 'info',
        text: `removed the objects of an interrupted drill from the namespace ${name}`,
      })
    }

    return []
  } catch (error) {
    return [{ machine: 'API', id: '?', what: `no response: ${describeError(error)}`, ok: false }]
  }
}

/** Like `heal`. It turns machines on even if the API or the login fails without them. */
export const healKubeconfig = (
  source: KubeconfigSource,
  options: ChangeOptions & PowerOptions,
): Promise<{ cluster: KubeconfigTarget['cluster']; healed: UndoneFault[] }> =>
  withTarget(source, options, async (target) => {
    await requireOtherNamesUnlocked(target)

    const power = getPower(target, options)
    const healed = await runHeal([target], power, options, async () => [
      ...(await restoreRecordedMachines(power)),
      ...(await removeObjects(target, options)),
    ])

    return { cluster: target.cluster, healed }
  })
