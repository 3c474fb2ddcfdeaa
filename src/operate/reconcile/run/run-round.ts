// Runs one round of `apply`: a single pass through all phases. It also provides the bundles (the
// binaries and images to install) and, for a lab, the machines' network.

import { fallBackTo } from '../../../base/trace.js'
import { predictOutages } from '../../../config/budget.js'
import type { CheckResult } from '../../../model/check.js'
import {
  type Cluster,
  controlPlanes,
  type MachineSpec,
  withoutMachines,
} from '../../../model/cluster.js'
import type { ClientStats, Emit } from '../../../model/event.js'
import type { Plan } from '../../../model/plan.js'
import { mayRun } from '../../../plan/consequences.js'
import type { StepResult } from '../../../run/runner.js'
import { uploadBundle } from '../../../steps/repair-bundle.js'
import type { Target } from '../../access/cluster-target.js'
import { withSession } from '../../access/find-target.js'
import { openSession, type Session } from '../../access/session.js'
import { checkRestoredApplications } from '../../backup/restored-applications.js'
import { hasQuorum, withUnfinishedRestore } from '../../backup/unfinished-restore.js'
import { hasPassedAllChecks } from '../../change/baseline.js'
import type { ChangeContext } from '../../change/context.js'
import { runTree } from '../../change/engine.js'
import { collectStages, type StageTime } from '../../change/stages.js'
import type { ApplyOptions } from '../../options.js'
import { readRecordedDigest } from '../../state/applied.js'
import type { ProviderName } from '../../state/state.js'
import { type Bundles, createBundles } from '../install/bundles-by-architecture.js'
import { getBundleMetadata, toLabImage } from '../install/prepare-bundle.js'
import { createBundleUploader, uploadHostedImages } from '../install/upload.js'
import { buildCluster, buildPreparationTree } from '../plan/build.js'
import type { BuildOptions, Round } from '../plan/round.js'
import { requireSupportedChange } from '../validation/supported-changes.js'
import { type MeasuredRound, measureRound } from './measure-round.js'

export interface ApplyResult {
  cluster: Cluster
  /** Where its machines are. */
  place: ProviderName
  /** Number of steps that changed something. `changes` lists them with their reasons. */
  changed: number
  changes: { step: string; reason: string }[]
  ms: number
  stages: StageTime[]
  checks: CheckResult[]
  /** The outages that are predicted for failures of this cluster. */
  budget: ReturnType<typeof predictOutages>
  kubeconfigPath: string
  /** There was nothing to do. */
  alreadyUp: boolean
  /** Present if the cluster had never been in service before. */
  created?: true
  /** Measured outage for clients, if it was measured. */
  clients?: ClientStats[]
  /** Workers that did not respond. They keep their previous configuration. */
  leftOut?: string[]
}

/**
 * Builds only the bundles that some host needs files from, so that other changes also work from a
 * computer without a bundle. An unreachable host gets its binaries later.
 */
const prepareBundles = async (
  { cluster, ctx, toleratedFailures }: Session,
  bundles: Bundles,
): Promise<void> => {
  const prepareIfNeeded = async ({ name }: MachineSpec): Promise<boolean> => {
    const observation = await uploadBundle.observe(ctx, name).catch(fallBackTo(undefined))
    if (observation?.state !== 'todo') return false

    await bundles.for(ctx.fleet.machine(name))
    return true
  }

  if (cluster.hosted) await bundles.main()
  const { machines } = withoutMachines(cluster, toleratedFailures?.workers ?? [])
  const wasNeeded = await Promise.all(machines.map(prepareIfNeeded))

  // The cached facts are stale by the time a bundle is ready, so drop them.
  if (cluster.hosted || wasNeeded.includes(true)) {
    for (const { name } of cluster.machines) ctx.invalidateCache(name)
  }
}

/** What the parts of a running round share. */
interface RoundRun extends Pick<ChangeContext<ApplyOptions>, 'target' | 'options' | 'baseline'> {
  /** The steps that may run. A cluster that has never been in service has no plan. */
  plan: Pick<Plan, 'steps'> | undefined
  bundles: Bundles
  progress: Progress
}

interface Progress {
  startedMs: number
  /** Passes an event on to the command, and records it in the other fields. */
  emit: Emit
  stages: StageTime[]
  hasChanged: () => boolean
}

const trackProgress = ({ provider }: Target, emitToCommand: Emit): Progress => {
  const startedMs = performance.now()
  let changed = false

  const { emit, stages } = collectStages((event) => {
    if (event.type === 'step.done' && event.changed) changed = true
    emitToCommand(event)

    // The first API server responds, so its machine no longer needs more CPU time than the others.
    if (event.type === 'step.done' && event.step === 'control-plane/answer') {
      void provider.provisioner?.prioritise(undefined)
    }
  })

  return { startedMs, emit, stages, hasChanged: () => changed }
}

/** Runs the steps that must come before any edit, such as a backup. */
const runPreparations = async (
  { target, options, plan, bundles, progress }: RoundRun,
  round: Round,
): Promise<StepResult[]> => {
  if (!round.preparations?.length) return []

  // The rest of the round reuses the connections of this session, so it must not close them.
  const fleet = { ...target.fleet, close: async () => {} }
  const { results } = await withSession(
    { ...target, fleet },
    { ...options, emit: progress.emit },
    (session) => runTree(session, buildPreparationTree(session, round, bundles), plan),
  )

  return results
}

/** Sets up the image and the network for the machines that the provider creates. */
const prepareProvider = async (
  { target, bundles, progress }: RoundRun,
  { restore }: BuildOptions,
): Promise<void> => {
  const { provisioner } = target.provider
  if (!provisioner) return

  await bundles.main()

  // `prepare` points the relay at the endpoint in the file, so an unsupported change must be
  // refused before it.
  await requireSupportedChange(target, restore)
  await provisioner.prepare(progress.emit)
  await provisioner.prioritise(controlPlanes(target.cluster)[0]?.name)
}

const openRoundSession = async (
  { target, options, baseline, bundles, progress: { emit } }: RoundRun,
  { replacesData, dataLost }: BuildOptions,
): Promise<Session> => {
  const { cluster, provider, fleet } = target
  const { signal, overwrite, acceptLoss, toleratedFailures } = options

  return openSession(target, {
    emit,
    signal,
    ...(await getBundleMetadata(cluster)),
    readOnly: false,
    replacesData,
    dataLost,
    ...(provider.provisioner ? {} : { uninspected: new Set(baseline.connectionErrors.keys()) }),
    overwrite,
    acceptLoss,
    toleratedFailures,
    upload: async (machine) => {
      const bundle = await bundles.for(fleet.machine(machine))
      return createBundleUploader(cluster, fleet, bundle, emit, signal)(machine)
    },
    uploadToHost: async (machine) =>
      uploadHostedImages(cluster, { machine, bundle: await bundles.for(machine), emit, signal }),
  })
}

/** If the plan has no work and the checks have just passed, their results still count. */
const findReusableChecks = ({
  target,
  baseline,
  plan,
}: RoundRun): readonly CheckResult[] | undefined => {
  if (!plan || plan.steps.length === 0) return undefined
  if (plan.steps.some(mayRun)) return undefined

  return hasPassedAllChecks(baseline, target.cluster) ? baseline.checks : undefined
}

const runPhases = async (
  run: RoundRun,
  session: Session,
  buildOptions: BuildOptions,
): Promise<MeasuredRound> => {
  const { plan, bundles, progress } = run
  const { provider } = run.target
  const passedChecks = findReusableChecks(run)

  // This comes before the first change, because it can take minutes, or fail.
  if (!provider.provisioner && !passedChecks) await prepareBundles(session, bundles)

  const machineSource = { provider, getImage: async () => toLabImage(await bundles.main()) }
  const kubernetesDigest = await bundles.kubernetesDigest()

  return measureRound(run, session, buildOptions, () =>
    buildCluster(session, machineSource, progress.hasChanged, {
      ...buildOptions,
      kubernetesDigest,
      downloadDigests: bundles.downloadDigests(),
      plan,
      settled: passedChecks,
    }),
  )
}

const summariseRound = (
  { target, baseline, progress }: RoundRun,
  preparations: readonly StepResult[],
  { result, clients }: MeasuredRound,
): ApplyResult => {
  const changes = [...preparations, ...result.outcome.results]
    .filter(({ outcome }) => outcome === 'changed')
    .map(({ step, reason }) => ({ step, reason: reason ?? '' }))

  return {
    cluster: target.cluster,
    place: target.state.providerName,
    changed: changes.length,
    changes,
    ms: performance.now() - progress.startedMs,
    stages: progress.stages,
    checks: result.checks,
    budget: predictOutages(target.cluster),
    kubeconfigPath: result.kubeconfigPath,
    alreadyUp: changes.length === 0,
    ...(baseline.served ? {} : { created: true }),
    ...(clients ? { clients } : {}),
    ...(baseline.absent.length > 0 ? { leftOut: [...baseline.absent] } : {}),
  }
}

/**
 * Runs one round of a change: its preparations, its edits of the local keys, and then the phases of
 * apply-tree.ts. Closes the connections of the target.
 */
export const runRound = async (
  { target, options, baseline }: ChangeContext<ApplyOptions>,
  round: Round,
  plan: Pick<Plan, 'steps'> | undefined,
): Promise<ApplyResult> => {
  const { cluster, fleet, state } = target
  const { provisioner } = target.provider
  fleet.guard?.(options.requireLock)

  const progress = trackProgress(target, options.emit)
  const { emit } = progress
  await provisioner?.validate(emit)

  const recordedDigest = await readRecordedDigest(state, cluster.kubernetesVersion)
  const forLab = provisioner !== undefined
  const bundles = createBundles(target, { ...options, emit }, { forLab, recorded: recordedDigest })
  const run: RoundRun = { target, options, baseline, plan, bundles, progress }

  const preparations = await runPreparations(run, round)
  for (const editKeys of round.keyEdits ?? []) await editKeys(state.pki, emit)

  const buildOptions = await withUnfinishedRestore(target, round, () => hasQuorum(target, options))
  await prepareProvider(run, buildOptions)

  let session: Session | undefined
  try {
    session = await openRoundSession(run, buildOptions)
    const result = summariseRound(run, preparations, await runPhases(run, session, buildOptions))
    const hasResumedRestore = buildOptions.restore && !round.restore
    if (!hasResumedRestore) return result

    const lostVolumes = await checkRestoredApplications(session.ctx, baseline.absent)
    return { ...result, checks: [...result.checks, ...lostVolumes] }
  } finally {
    await (session ?? fleet).close()
    await provisioner?.prioritise(undefined)
  }
}
