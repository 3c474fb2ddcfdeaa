import { parseProbes } from '../../../drill/probes/application/probe.js'
import type { CheckResult } from '../../../model/check.js'
import type { Component } from '../../../model/component.js'
import type { ClientFigures } from '../../../model/event.js'
import type { Plan } from '../../../model/plan.js'
import { problemError } from '../../../model/problem.js'
import { maintenanceStages } from '../../../plan/maintenance-phases.js'
import type { On } from '../../../plan/phases.js'
import { reachedAs, type Target, targetOf } from '../../access/place.js'
import { requireRunning } from '../../access/running.js'
import { findRunning } from '../../access/target.js'
import { checksAfterMaintenance } from '../../change/claims-work.js'
import type { Proposal } from '../../change/command.js'
import type { Context } from '../../change/context.js'
import { planTree, runTree, type Tree } from '../../change/engine.js'
import { failedChecks } from '../../change/guards/effects.js'
import { whileMeasuring } from '../../change/measured-change.js'
import { change, preview } from '../../change/path.js'
import { asStage } from '../../change/stages.js'
import type { ChangeOptions, CommandOptions, Permissions, ProbeOptions } from '../../options.js'
import { readApplied } from '../../state/applied.js'
import type { ComponentUpdate, MachineUpdate, UpdateOptions } from './component-update.js'
import { updates } from './updates.js'

export interface UpdatePlan {
  cluster: string
  component: Component
  /** Machines with an older version. Empty if there is nothing to do. */
  updates: MachineUpdate[]
  plan: Plan
}

export interface Updated extends Omit<UpdatePlan, 'plan'> {
  ms: number
  clients: ClientFigures[]
  checks: CheckResult[]
}

/** Uses the last applied cluster, because a component update applies no edits from the file. */
const findAppliedTarget = async (
  file: string | undefined,
  component: Component,
  { emit }: CommandOptions,
): Promise<Target> => {
  const target = await findRunning(file, emit)
  await requireRunning(target, `upgrade --only ${component} NAME`)

  const applied = await readApplied(target.state)
  if (!applied) throw problemError('cluster-not-built', { cluster: target.cluster.name })

  return targetOf(reachedAs(target.cluster, applied.cluster), target.state.providerName)
}

const buildUpdateTree = (
  component: Component,
  { machines, work }: ComponentUpdate,
  checks: Tree['work'],
): Tree => {
  const names = machines.map(({ machine }) => machine)
  const isClusterWide = names.includes(undefined)
  const on: On = isClusterWide
    ? 'cluster'
    : (cluster) => cluster.machines.filter(({ name }) => names.includes(name))
  const stages = maintenanceStages('update', updates[component].title, 'is updated', on)

  return { stages, work: { 'update/machine': work, ...checks } }
}

/**
 * Looks for the update only once; that lookup waits for an interrupted command. Requires a healthy
 * cluster, unless an interrupted update is being resumed.
 */
const buildUpdateProposal = (
  component: Component,
): Proposal<UpdateOptions> & {
  find: (context: Context<UpdateOptions>) => Promise<ComponentUpdate>
} => {
  let cachedUpdate: Promise<ComponentUpdate> | undefined

  const find = ({ session, options }: Context<UpdateOptions>): Promise<ComponentUpdate> => {
    cachedUpdate ??= session().then((openSession) => updates[component].find(openSession, options))
    return cachedUpdate
  }

  return {
    intent: { kind: 'maintenance', repairs: true },
    find,
    validate: async (context) => {
      const { machines, continues } = await find(context)
      if (machines.length === 0 || continues) return []

      return failedChecks(context.baseline, { exceptVersions: true })
    },
    plan: async (context) => {
      const session = await context.session()
      const tree = buildUpdateTree(component, await find(context), checksAfterMaintenance(session))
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
  options: UpdateOptions & Permissions,
): Promise<UpdatePlan> => {
  const target = await findAppliedTarget(file, component, options)
  const proposal = buildUpdateProposal(component)
  let machineUpdates: MachineUpdate[] = []

  const validate: typeof proposal.validate = async (context) => {
    machineUpdates = (await proposal.find(context)).machines
    return (await proposal.validate?.(context)) ?? []
  }

  const plan = await preview({ ...proposal, validate }, target, options)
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
): Promise<Updated> => {
  const startedMs = performance.now()
  parseProbes(options.probes)

  const target = await findAppliedTarget(file, component, options)
  const proposal = buildUpdateProposal(component)

  const run = async (
    context: Context<UpdateOptions>,
    plan: Plan | undefined,
  ): Promise<Omit<Updated, 'ms'>> => {
    const [session, componentUpdate] = await Promise.all([
      context.session(),
      proposal.find(context),
    ])
    const result = { cluster: session.cluster.name, component, updates: componentUpdate.machines }
    if (componentUpdate.machines.length === 0) return { ...result, clients: [], checks: [] }

    let checks: CheckResult[] = []
    const checkWork = checksAfterMaintenance(session, (results) => {
      checks = results
    })
    if (componentUpdate.prepare) {
      await asStage(options.emit, 'prepare', 'Preparation', componentUpdate.prepare)
    }

    const runUpdate = () =>
      runTree(session, buildUpdateTree(component, componentUpdate, checkWork), plan)
    const { clients } = await whileMeasuring(session, target.provider, runUpdate, {
      probes: options.probes,
    })

    return { ...result, clients, checks }
  }

  const result = await change(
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
