// `quorate upgrade --only COMPONENT`: a rolling update of one component, such as etcd or
// containerd. updates.ts lists the components.

import { isDeepStrictEqual } from 'node:util'
import { forgetSnapshot, withoutSnapshot } from '../../../base/pass.js'
import { withHeldVersions, withUpgradedComponents } from '../../../config/component-versions.js'
import { parseProbes } from '../../../drill/probes/application/probe.js'
import type { CheckResult } from '../../../model/check.js'
import type { Component } from '../../../model/component.js'
import type { ClientStats } from '../../../model/event.js'
import type { Plan } from '../../../model/plan.js'
import { problemError } from '../../../model/problem.js'
import type { VersionedComponent } from '../../../model/settings/component-versions.js'
import { maintenanceStages } from '../../../plan/maintenance-phases.js'
import type { PhaseScope } from '../../../plan/phases.js'
import { createTarget, type Target, withCurrentAccess } from '../../access/cluster-target.js'
import { findRunningTarget } from '../../access/find-target.js'
import { requireRunning } from '../../access/require-running.js'
import type { Session } from '../../access/session.js'
import { createMaintenanceChecks } from '../../change/check-steps.js'
import type { Proposal } from '../../change/command.js'
import type { ChangeContext } from '../../change/context.js'
import { planTree, runTree, type StepTree } from '../../change/engine.js'
import { refuseFailedChecks } from '../../change/guards/effects.js'
import { runMeasuredIfServing } from '../../change/measured-change.js'
import { previewChange, runChange } from '../../change/path.js'
import { requireProbedApplications } from '../../change/probed-applications.js'
import { runAsStage } from '../../change/stages.js'
import type { ChangeOptions, CommandOptions, Permissions, ProbeOptions } from '../../options.js'
import { type Bundles, createBundles } from '../../reconcile/install/bundles-by-architecture.js'
import {
  readApplied,
  readIntended,
  readRecordedDigest,
  recordApplied,
} from '../../state/applied.js'
import type { ComponentUpdate, MachineUpdate, UpdateOptions } from './component-update.js'
import { updates } from './updates.js'

export interface UpdatePlan {
  cluster: string
  component: Component
  /** Machines with an older version. Empty if there is nothing to do. */
  updates: MachineUpdate[]
  plan: Plan
}

export interface UpdateResult extends Omit<UpdatePlan, 'plan'> {
  ms: number
  clients: ClientStats[]
  checks: CheckResult[]
}

const versionedParts: Partial<Record<Component, readonly VersionedComponent[]>> = {
  containerd: ['containerd', 'runc'],
  etcd: ['etcd'],
  coredns: ['coredns'],
}

/** Uses the last applied cluster, because a component update applies no edits from the file. */
const findAppliedTarget = async (
  file: string | undefined,
  component: Component,
  { emit }: CommandOptions,
): Promise<Target> => {
  const target = await findRunningTarget(file, emit)
  await requireRunning(target, `upgrade --only ${component} NAME`)

  const applied = await readApplied(target.state)
  if (!applied) throw problemError('cluster-not-built', { cluster: target.cluster.name })

  // An unfinished change has its own versions, and its record must stay the last one.
  const names = (await readIntended(target.state)) ? [] : (versionedParts[component] ?? [])
  const cluster = withUpgradedComponents(withCurrentAccess(target.cluster, applied.cluster), names)
  return createTarget(cluster, target.state.providerName)
}

/**
 * Records the new versions before the first machine changes. After an interruption, every command
 * then continues with them, instead of installing the previous ones again.
 */
const recordVersions = async (
  { baseline: { applied, intended } }: ChangeContext<UpdateOptions>,
  session: Session,
  bundles: Bundles,
): Promise<void> => {
  if (!applied || intended) return

  const { heldVersions } = session.cluster
  const cluster = withHeldVersions(applied.cluster, heldVersions)
  if (isDeepStrictEqual(cluster, applied.cluster)) return

  await recordApplied({ ...session, cluster, downloadDigests: bundles.downloadDigests() })
}

const buildUpdateTree = (
  component: Component,
  { machines, work }: ComponentUpdate,
  checks: StepTree['work'],
): StepTree => {
  const names = machines.map(({ machine }) => machine)
  const isClusterWide = names.includes(undefined)
  const phaseScope: PhaseScope = isClusterWide
    ? 'cluster'
    : (cluster) => cluster.machines.filter(({ name }) => names.includes(name))
  const stages = maintenanceStages('update', updates[component].title, 'is updated', phaseScope)

  return { stages, work: { 'update/machine': work, ...checks } }
}

type FoundUpdate = ComponentUpdate & { bundles: Bundles }

/**
 * Looks for the update only once; that lookup waits for an interrupted command. Requires a healthy
 * cluster, unless an interrupted update is being resumed.
 */
const buildUpdateProposal = (
  component: Component,
): Proposal<UpdateOptions> & {
  find: (context: ChangeContext<UpdateOptions>) => Promise<FoundUpdate>
} => {
  let cachedUpdate: Promise<FoundUpdate> | undefined

  const lookUp = async (session: Session, options: UpdateOptions): Promise<FoundUpdate> => {
    const recorded = await readRecordedDigest(session.state, session.cluster.kubernetesVersion)
    const bundles = createBundles(session, options, { recorded })
    return { ...(await updates[component].find(session, options, bundles)), bundles }
  }

  const find = ({ session, options }: ChangeContext<UpdateOptions>): Promise<FoundUpdate> => {
    // The lookup may also refresh the package lists of a machine.
    cachedUpdate ??= session()
      .then((openSession) => withoutSnapshot(() => lookUp(openSession, options)))
      .finally(forgetSnapshot)
    return cachedUpdate
  }

  return {
    intent: { kind: 'maintenance', canRepair: true },
    find,
    validate: async (context) => {
      const { machines, continues: isResuming } = await find(context)
      if (machines.length === 0 || isResuming) return []

      return refuseFailedChecks(context.baseline, { exceptVersions: true })
    },
    plan: async (context) => {
      const session = await context.session()
      const tree = buildUpdateTree(component, await find(context), createMaintenanceChecks(session))
      return planTree(session, tree)
    },
  }
}

/**
 * Returns which machines have an older version of the component, and the order in which they
 * change.
 */
export const planUpdate = async (
  file: string | undefined,
  component: Component,
  options: UpdateOptions & Permissions & ProbeOptions,
): Promise<UpdatePlan> => {
  // Throws for an invalid URL.
  parseProbes(options.probes)

  const target = await findAppliedTarget(file, component, options)
  const proposal = buildUpdateProposal(component)
  let machineUpdates: MachineUpdate[] = []

  const validate: typeof proposal.validate = async (context) => {
    machineUpdates = (await proposal.find(context)).machines
    return (await proposal.validate?.(context)) ?? []
  }

  const checkPreconditions = async (context: ChangeContext): Promise<void> => {
    if (machineUpdates.length > 0) await requireProbedApplications(context, options)
  }

  const plan = await previewChange({ ...proposal, validate, checkPreconditions }, target, options)
  return { cluster: target.cluster.name, component, updates: machineUpdates, plan }
}

/**
 * Updates one component of a running cluster on one machine after another, while clients measure
 * the effect. Everything else stays as it is. After an interruption, another call continues. Throws
 * cluster-unhealthy before any change.
 */
export const update = async (
  file: string | undefined,
  component: Component,
  options: ChangeOptions & UpdateOptions & ProbeOptions,
): Promise<UpdateResult> => {
  const startedMs = performance.now()
  // Throws for an invalid URL before anything changes.
  parseProbes(options.probes)

  const target = await findAppliedTarget(file, component, options)
  const proposal = buildUpdateProposal(component)

  const run = async (
    context: ChangeContext<UpdateOptions>,
    plan: Plan | undefined,
  ): Promise<Omit<UpdateResult, 'ms'>> => {
    const [session, componentUpdate] = await Promise.all([
      context.session(),
      proposal.find(context),
    ])
    const result = { cluster: session.cluster.name, component, updates: componentUpdate.machines }
    if (componentUpdate.machines.length === 0) return { ...result, clients: [], checks: [] }

    let checks: CheckResult[] = []
    const checkWork = createMaintenanceChecks(session, (results) => {
      checks = results
    })
    if (componentUpdate.prepare) {
      await runAsStage(options.emit, 'prepare', 'Preparation', componentUpdate.prepare)
    }
    await recordVersions(context, session, componentUpdate.bundles)

    const runUpdate = () =>
      runTree(session, buildUpdateTree(component, componentUpdate, checkWork), plan)
    const { clients } = await runMeasuredIfServing(session, target.provider, runUpdate, {
      probes: options.probes,
    })

    return { ...result, clients, checks }
  }

  const result = await runChange(
    {
      ...proposal,
      verb: 'upgrade',
      run,
      getOutcome: ({ updates, checks }) => ({ changed: updates.length, checks }),
    },
    target,
    options,
  )

  return { ...result, ms: performance.now() - startedMs }
}
