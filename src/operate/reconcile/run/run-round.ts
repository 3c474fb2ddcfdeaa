import { fallBackTo } from '../../../base/trace.js'
import { predictOutages } from '../../../config/budget.js'
import type { Interval } from '../../../drill/probes/samples.js'
import { isUnfinished } from '../../../features/takeover/operate/record.js'
import type { CheckResult } from '../../../model/check.js'
import {
  type Cluster,
  controlPlanes,
  type MachineSpec,
  sameMachine,
  withoutMachines,
} from '../../../model/cluster.js'
import type { ClientFigures } from '../../../model/event.js'
import type { Plan } from '../../../model/plan.js'
import { mayRun } from '../../../plan/consequences.js'
import type { StepResult } from '../../../run/runner.js'
import { uploadBundle } from '../../../steps/removed-parts.js'
import type { Target } from '../../access/place.js'
import { openSession, type Session } from '../../access/session.js'
import { withSession } from '../../access/target.js'
import { hasQuorum, withUnfinishedRestore } from '../../backup/unfinished-restore.js'
import { hasPassed } from '../../change/baseline.js'
import type { Context } from '../../change/context.js'
import { runTree } from '../../change/engine.js'
import { whileMeasuringIfServing } from '../../change/measured-change.js'
import { collectStages, type StageTime } from '../../change/stages.js'
import type { ApplyOptions } from '../../options.js'
import { readApplied, recordedDigest } from '../../state/applied.js'
import type { Place } from '../../state/state.js'
import { type Bundles, bundlesOf } from '../install/bundles-by-architecture.js'
import { labImageOf, programsOf } from '../install/prepare-bundle.js'
import { hostedUploader, uploader } from '../install/upload.js'
import { asClientsKnow } from '../machines/pinned-clients.js'
import { type Built, buildCluster, preparationTree } from '../plan/build.js'
import type { BuildOptions, Round } from '../plan/round.js'
import { requireCompatibleLabs } from '../validation/compatible-labs.js'
import { requirePossible } from '../validation/supported-changes.js'

export interface ApplyResult {
  cluster: Cluster
  /** Where its machines are. */
  place: Place
  /** Number of steps that changed something. `changes` lists them with their reasons. */
  changed: number
  changes: { step: string; reason: string }[]
  ms: number
  stages: StageTime[]
  checks: CheckResult[]
  budget: ReturnType<typeof predictOutages>
  kubeconfigPath: string
  /** There was nothing to do. */
  alreadyUp: boolean
  /** Measured outage for clients, if it was measured. */
  clients?: ClientFigures[]
  /** Workers that did not respond. They keep their previous configuration. */
  leftOut?: string[]
}

/**
 * Machines that join during the change. Measurements from their own pods do not count, because
 * these are still starting.
 */
const joining = async (
  { cluster, state }: Target,
  { dataLost = [] }: BuildOptions,
): Promise<Interval[]> => {
  const before = (await readApplied(state))?.cluster.machines ?? []
  const isNew = (machine: MachineSpec): boolean => !before.some((one) => sameMachine(one, machine))
  const names = cluster.machines
    .filter((machine) => isNew(machine) || dataLost.includes(machine.name))
    .map((machine) => machine.name)

  return names.map((label) => ({
    label,
    fromMs: Number.NEGATIVE_INFINITY,
    toMs: Number.POSITIVE_INFINITY,
  }))
}

/**
 * Builds the bundles from which a host needs anything. Otherwise, the cluster can also be changed
 * from a computer without them. Forgets the facts, because they are old when a bundle is ready. A
 * host that does not respond gets its programs later.
 */
const prepareBundles = async (
  { cluster, ctx, excused }: Session,
  bundles: Bundles,
): Promise<void> => {
  const prepare = async ({ name }: MachineSpec): Promise<boolean> => {
    const isLacking =
      (await uploadBundle.observe(ctx, name).catch(fallBackTo(undefined)))?.state === 'todo'
    if (isLacking) await bundles.for(ctx.fleet.machine(name))
    return isLacking
  }

  if (cluster.hosted) await bundles.main()
  const prepared = await Promise.all(
    withoutMachines(cluster, excused?.workers ?? []).machines.map(prepare),
  )
  if (cluster.hosted || prepared.includes(true)) {
    for (const { name } of cluster.machines) ctx.forget(name)
  }
}

/**
 * Prepares a round, edits the keys, makes the machines of a lab where they are missing, and runs
 * the phases.
 */
export const runRound = async (
  { target, options, baseline }: Context<ApplyOptions>,
  round: Round,
  plan: Pick<Plan, 'steps'> | undefined,
): Promise<ApplyResult> => {
  const { cluster, lab, fleet } = target
  fleet.guard?.(options.requireLock)

  const startedMs = performance.now()
  let changed = false
  const { emit, stages } = collectStages((body) => {
    if (body.type === 'step.done' && body.changed) changed = true
    options.emit(body)

    // The first API server responds, so its machine no longer needs more CPU time than the others.
    if (body.type === 'step.done' && body.step === 'control-plane/answer') {
      void lab?.favour(undefined)
    }
  })

  if (lab) {
    await requireCompatibleLabs(cluster)
    await lab.requireHost(emit)
  }

  const recorded = await recordedDigest(target.state, cluster.kubernetesVersion)
  const bundles = bundlesOf(target, { ...options, emit }, { forLab: lab !== undefined, recorded })

  const prepare = async (session: Session): Promise<StepResult[]> =>
    (await runTree(session, preparationTree(session, round, bundles), plan)).results

  const keptOpen = { ...target, fleet: { ...fleet, close: async () => {} } }
  const prepared = round.preparations?.length
    ? await withSession(keptOpen, { ...options, emit }, prepare)
    : []
  for (const edit of round.keyEdits ?? []) await edit(target.state.pki, emit)

  const intent = await withUnfinishedRestore(target, round, () => hasQuorum(target, options))

  if (lab) {
    await bundles.main()
    // Preparing the lab connects this computer to the endpoint in the file.
    await requirePossible(target, intent.restore)
    await lab.prepare(emit)
    await lab.favour(controlPlanes(cluster)[0]?.name)
  }

  let close = (): Promise<void> => fleet.close()
  try {
    const session = await openSession(target, {
      emit,
      signal: options.signal,
      ...(await programsOf(cluster)),
      readOnly: false,
      beginsAgain: intent.beginsAgain,
      dataLost: intent.dataLost,
      ...(lab ? {} : { uninspected: new Set(baseline.unanswered.keys()) }),
      overwrite: options.overwrite,
      acceptLoss: options.acceptLoss,
      excused: options.excused,
      upload: async (machine) =>
        uploader(
          cluster,
          fleet,
          await bundles.for(fleet.machine(machine)),
          emit,
          options.signal,
        )(machine),
      uploadToHost: async (node) => hostedUploader(cluster, await bundles.for(node))(node),
    })

    close = session.close
    const isEmpty = plan !== undefined && plan.steps.length > 0 && !plan.steps.some(mayRun)
    const settled = isEmpty && hasPassed(baseline, cluster) ? baseline.checks : undefined

    // Before the first change, because it can take minutes, or fail.
    if (!lab && !settled) await prepareBundles(session, bundles)
    const part = lab && { lab, image: async () => labImageOf(await bundles.main()) }
    const kubernetesDigest = await bundles.kubernetesDigest()
    const work = (): Promise<Built> =>
      buildCluster(session, part, () => changed, { ...intent, kubernetesDigest, plan, settled })

    // A cluster that was never in service has no clients.
    const isMeasured = intent.measure === true && (await session.ctx.inService())
    const known = asClientsKnow(baseline.files[0], session.cluster, isUnfinished(baseline.takeover))
    const { result: built, clients } = isMeasured
      ? await whileMeasuringIfServing({ ...session, cluster: known }, lab, work, {
          away: await joining(target, intent),
          probes: options.probes,
        })
      : { result: await work() }

    const changes = [...prepared, ...built.outcome.results].flatMap((r) =>
      r.outcome === 'changed' ? [{ step: r.step, reason: r.reason ?? '' }] : [],
    )

    return {
      cluster,
      place: target.state.place,
      changed: changes.length,
      changes,
      ms: performance.now() - startedMs,
      stages,
      checks: built.checks,
      budget: predictOutages(cluster),
      kubeconfigPath: built.kubeconfigPath,
      alreadyUp: changes.length === 0,
      ...(clients ? { clients } : {}),
      ...(baseline.absent.length > 0 ? { leftOut: [...baseline.absent] } : {}),
    }
  } finally {
    await close()
    await lab?.favour(undefined)
  }
}
