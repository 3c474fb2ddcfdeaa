// `quorate upgrade --prepare` uploads the binaries and images of an upgrade, without changing the
// cluster, its file or its records.

import { basename } from 'node:path'
import type { Bundle } from '../../bundle/bundle.js'
import { getDesiredBundleSpec } from '../../bundle/bundle-spec.js'
import { findBundle } from '../../bundle/ready.js'
import { queryArchitecture } from '../../machine/architecture.js'
import type { Machine } from '../../machine/machine.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { type Cluster, isSameMachine, type MachineSpec } from '../../model/cluster.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import { phase } from '../../plan/phases.js'
import { getBundlePart } from '../../steps/binaries.js'
import type { StepWork } from '../../steps/step.js'
import { createTarget, withCurrentAccess } from '../access/cluster-target.js'
import type { Baseline } from '../change/baseline.js'
import type { ChangeContext } from '../change/context.js'
import { planTree, runTree, type StepTree } from '../change/engine.js'
import { refuseFailedChecks } from '../change/guards/effects.js'
import { runChange } from '../change/path.js'
import { createBundles } from '../reconcile/install/bundles-by-architecture.js'
import { planMachinePreparation, prepareMachine } from '../reconcile/install/prepared-upload.js'
import { createUploadProgress } from '../reconcile/install/upload.js'
import { readRecordedDigest } from '../state/applied.js'
import { resolveUpgrade, type UpgradeRequest } from './upgrade.js'

export interface PreparedMachine {
  machine: string
  /** The binaries and image archives that this run has sent. Empty if the machine had them all. */
  sent: string[]
  /** Their size during the transfer. */
  sentBytes: number
}

export interface PrepareUpgradeResult {
  cluster: string
  from: string
  to: string
  /** The machines that now have what they need for the upgrade. */
  machines: PreparedMachine[]
  /** Workers that did not respond. The upgrade uploads their files. */
  leftOut: string[]
  ms: number
}

/** The upgrade that is prepared. */
interface Goal {
  /** The cluster in the file, with the new version. */
  cluster: Cluster
  from: string
  /** Its machines that need binaries and already run. The upgrade itself adds the others. */
  machines: MachineSpec[]
}

type Context = ChangeContext<UpgradeRequest>
type FindBundle = (machine: Machine) => Promise<Bundle | undefined>

const listRespondingMachines = ({ machines }: Goal, { baseline }: Context): MachineSpec[] =>
  machines.filter(({ name }) => !baseline.absent.includes(name))

const createUploadWork = (
  { cluster, from }: Goal,
  { target: { fleet }, options: { emit, signal } }: Context,
  findMachineBundle: FindBundle,
  onPrepared?: (machine: PreparedMachine) => void,
): StepWork => {
  const inspect = async (name: string) => {
    const machine = fleet.machine(name)
    const bundle = await findMachineBundle(machine)
    if (!bundle) return undefined

    const spec = getMachineByName(cluster.machines, name)
    const recipient = { machine, bundle, emit, signal }
    return { spec, recipient, plan: await planMachinePreparation(cluster, spec, recipient) }
  }

  return {
    observe: async (_, name) => {
      const { plan } = (await inspect(name)) ?? {}
      if (!plan) return { state: 'todo', reason: 'the bundle is not on this computer yet' }

      const reasons = [
        ...(plan.missing.length > 0 ? [`missing: ${plan.missing.join(', ')}`] : []),
        ...(plan.hasStaleParts ? ['has files of an earlier preparation'] : []),
      ]
      return reasons.length > 0 ? { state: 'todo', reason: reasons.join('; ') } : { state: 'done' }
    },
    run: async (_, name) => {
      const inspection = await inspect(name)
      if (!inspection) throw new Error('the bundle must be built before its upload')

      const { spec, recipient, plan } = inspection
      const { expect, report } = createUploadProgress(name, emit)
      expect(plan.missing.length)

      const upgrade = { cluster, from, isLab: fleet.isLab }
      const files = await prepareMachine(upgrade, spec, { ...recipient, report }, plan)
      onPrepared?.({
        machine: name,
        sent: files.map(({ localPath }) => basename(localPath)),
        sentBytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
      })
    },
  }
}

/** The phase is that of the upgrade, so machines with an etcd member take turns here, too. */
const buildTree = (machines: MachineSpec[], work: StepWork): StepTree => ({
  stages: [
    {
      id: 'machines',
      title: 'Machines',
      phases: [phase('machines/upload', 'has the files for the upgrade', () => machines)],
    },
  ],
  work: { 'machines/upload': work },
})

/** Unpacking keeps a member's disk busy, which only a healthy etcd can spare. */
const refuseUnhealthyEtcd = (baseline: Baseline): Problem[] => {
  const checks = baseline.checks.filter(
    ({ id, verdict }) => verdict === 'True' || id.startsWith('etcd/'),
  )
  return refuseFailedChecks({ ...baseline, checks }, { exceptVersions: true })
}

/** A dry run builds no bundle, because that can take minutes. */
const planUploads = async (goal: Goal, context: Context): Promise<Plan> => {
  const findCachedBundle: FindBundle = async (machine) => {
    const processor = context.target.fleet.isLab ? undefined : await queryArchitecture(machine)
    return findBundle({ ...getDesiredBundleSpec(goal.cluster), processor })
  }

  const work = createUploadWork(goal, context, findCachedBundle)
  return planTree(await context.session(), buildTree(listRespondingMachines(goal, context), work))
}

const runUploads = async (goal: Goal, context: Context): Promise<PreparedMachine[]> => {
  const { cluster } = goal
  const { target, options } = context
  const { fleet, state, provider } = target
  fleet.guard?.(options.requireLock)

  const machines = listRespondingMachines(goal, context)
  const bundles = createBundles({ cluster: { ...cluster, machines }, fleet, state }, options, {
    forLab: provider.provisioner !== undefined,
    recorded: await readRecordedDigest(state, cluster.kubernetesVersion),
  })
  await Promise.all(machines.map(({ name }) => bundles.for(fleet.machine(name))))

  const results = new Map<string, PreparedMachine>()
  const record = (result: PreparedMachine): void => void results.set(result.machine, result)
  const work = createUploadWork(goal, context, bundles.for, record)
  await runTree(await context.session(), buildTree(machines, work), undefined)

  return machines.map(({ name }) => results.get(name) ?? { machine: name, sent: [], sentBytes: 0 })
}

/**
 * Uploads what `upgrade` with the same request would upload to the running machines. It replaces an
 * earlier preparation, and after an interruption another call continues. Throws the reason if the
 * cluster cannot change to this version, and cluster-unhealthy if a check of etcd fails.
 */
export const prepareUpgrade = async (
  file: string,
  request: UpgradeRequest,
): Promise<PrepareUpgradeResult> => {
  const startedMs = performance.now()
  const { versions, target: desired, running } = await resolveUpgrade(file, request)
  const { from, to } = versions
  await desired.fleet.close()

  const { cluster } = desired
  const machines = cluster.machines
    .filter((machine) => getBundlePart(machine) !== 'none')
    .filter((machine) => running.machines.some((other) => isSameMachine(machine, other)))
  const goal: Goal = { cluster, from, machines }

  if (cluster.hosted) {
    const text = 'the upgrade itself uploads the images of the control plane to the host cluster'
    request.emit({ type: 'note', level: 'info', text })
  }

  const outcome = await runChange<
    Pick<PrepareUpgradeResult, 'machines' | 'leftOut'>,
    UpgradeRequest
  >(
    {
      verb: 'upgrade',
      intent: { kind: 'operation', file },
      validate: async ({ baseline }) => refuseUnhealthyEtcd(baseline),
      // No guard reads the steps of an operation, so only a dry run needs them.
      ...(request.dryRun ? { plan: (context) => planUploads(goal, context) } : {}),
      run: async (context) => ({
        machines: await runUploads(goal, context),
        leftOut: [...context.baseline.absent],
      }),
      getOutcome: (result) => ({
        changed: result.machines.filter(({ sent }) => sent.length > 0).length,
      }),
    },
    createTarget(withCurrentAccess(cluster, running), desired.state.providerName),
    request,
  )

  return { cluster: cluster.name, from, to, ...outcome, ms: performance.now() - startedMs }
}
