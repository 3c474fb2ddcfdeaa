import type { Bundle } from '../../bundle/ensure.js'
import { predictOutages } from '../../config/budget.js'
import { lifetimes } from '../../config/lifetimes.js'
import { agreedWithin } from '../../etcd/members.js'
import { beginEncryption, nextPhase } from '../../features/encryption/operate/phases.js'
import { rewriteSecrets } from '../../features/encryption/steps/rewrite-secrets.js'
import { backUpBeforeTakeover } from '../../features/takeover/operate/backup.js'
import { isUnfinished } from '../../features/takeover/operate/record.js'
import type { CheckResult } from '../../model/check.js'
import { type Cluster, controlPlanes, type MachineSpec, sameMachine, withoutMachines } from '../../model/cluster.js'
import type { ClientFigures } from '../../model/event.js'
import type { Interval } from '../../probes/samples.js'
import { uploadBundle } from '../../steps/removed-parts.js'
import { type Target, targetOf } from '../access/place.js'
import { openSession, type Session } from '../access/session.js'
import { withSession } from '../access/target.js'
import type { Context } from '../change/context.js'
import { sumOfClients, whileMeasuringIfServing } from '../change/measured-change.js'
import { collectStages, type StageTime, sumOfStages } from '../change/stages.js'
import type { ApplyOptions } from '../options.js'
import { readApplied, recordedDigest } from '../state/applied.js'
import type { Place } from '../state/state.js'
import { type Built, buildCluster } from './build.js'
import type { BuildOptions } from './build-options.js'
import { bundleFor, labImageOf, programsOf } from './bundle.js'
import { requireCompatibleLabs } from './compatible-labs.js'
import { formerMachines } from './former-machines.js'
import { type Part, partsOf } from './parts.js'
import { asClientsKnow } from './pinned-clients.js'
import { requirePossible } from './possible.js'
import { renewOldAuthorities } from './renew-old-authorities.js'
import { withUnfinishedRestore } from './unfinished-restore.js'
import { hostedUploader, uploader } from './upload.js'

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

/** Makes the cluster match the target, one part of the change after another. */
export const reconcileParts = async (context: Context<ApplyOptions>, intent: BuildOptions): Promise<ApplyResult> => {
  const { target, options } = context
  const former = await formerMachines(target, options.gone)
  former?.target.fleet.guard?.(options.requireLock)
  try {
    return await buildParts(context, await partsOf(target, former), intent)
  } finally {
    await former?.target.fleet.close()
  }
}

const buildParts = async (context: Context<ApplyOptions>, parts: readonly Part[], intent: BuildOptions): Promise<ApplyResult> => {
  const { cluster, state } = context.target
  // If something forbids a later part, the first one must not begin.
  for (const [i, part] of parts.slice(1).entries())
    await requirePossible({ cluster: part.cluster, state }, intent.restore, parts[i]?.cluster)
  // A takeover, or a change with several parts, moves functions between machines that serve.
  const measure = intent.measure ?? (parts.some(({ aim }) => aim !== '') || isUnfinished(context.baseline.takeover))
  const results: ApplyResult[] = []
  for (const part of parts) {
    const leaving = part.former ? { former: part.former } : {}
    const { onAccepted, addons } = intent
    const next =
      part === parts.at(-1)
        ? reconcile(context, { ...intent, measure, ...leaving })
        : reconcile({ ...context, target: targetOf(part.cluster, state.place) }, { measure, onAccepted, addons, goal: cluster, ...leaving })
    results.push(await next)
  }
  return results.reduce(together)
}

/** Combines the results of two parts of a change. */
const together = (first: ApplyResult, second: ApplyResult): ApplyResult => {
  const changes = [...first.changes, ...second.changes]
  const clients = sumOfClients([...(first.clients ?? []), ...(second.clients ?? [])])
  return {
    ...second,
    ...(clients.length > 0 ? { clients } : {}),
    changes,
    changed: changes.length,
    ms: first.ms + second.ms,
    stages: sumOfStages(first.stages, second.stages),
    alreadyUp: changes.length === 0,
  }
}

/** Machines that join during the change. Measurements from their own pods do not count, because these are still starting. */
const joining = async ({ cluster, state }: Target, { dataLost = [] }: BuildOptions): Promise<Interval[]> => {
  const before = (await readApplied(state))?.cluster.machines ?? []
  const isNew = (machine: MachineSpec): boolean => !before.some((one) => sameMachine(one, machine))
  const names = cluster.machines.filter((one) => isNew(one) || dataLost.includes(one.name)).map((one) => one.name)
  return names.map((label) => ({ label, fromMs: Number.NEGATIVE_INFINITY, toMs: Number.POSITIVE_INFINITY }))
}

/** Whether etcd has a quorum. An interrupted command may have just started its members. */
const hasQuorum = (target: Target, options: ApplyOptions): Promise<boolean> =>
  withSession(target, options, async ({ ctx }) => (await agreedWithin(ctx, 10_000)) !== undefined)

/**
 * Whether a host needs anything from the bundle. Otherwise, the cluster can also be changed from a computer without it. Forgets the facts,
 * because they are old when the bundle is ready. A host that does not respond gets its programs later.
 */
const lacksPrograms = async ({ cluster, ctx, excused }: Session): Promise<boolean> => {
  const isLacking = async ({ name }: MachineSpec): Promise<boolean> => {
    const seen = await uploadBundle.observe(ctx, name).catch(() => undefined)
    return seen?.state === 'todo'
  }
  const lacks =
    cluster.hosted !== undefined ||
    (await Promise.all(withoutMachines(cluster, excused?.workers ?? []).machines.map(isLacking))).includes(true)
  if (lacks) for (const { name } of cluster.machines) ctx.forget(name)
  return lacks
}

/** Makes the cluster match the target. If the keys of Secrets change, each of their phases is applied in turn. */
export const reconcile = async (context: Context<ApplyOptions>, intent: BuildOptions): Promise<ApplyResult> => {
  const { target, options } = context
  const { absent = [], goal, measure, addons } = intent
  const applyAs = (cluster: Cluster, build: BuildOptions): Promise<ApplyResult> =>
    cluster === target.cluster
      ? reconcileOnce(context, build)
      : reconcileOnce({ ...context, target: { ...target, cluster } }, { goal: target.cluster, ...build })
  const rewrite = (): Promise<void> =>
    withSession(target, options, async ({ ctx }) => {
      const count = await rewriteSecrets(ctx, (done, total) =>
        options.emit({ type: 'step.progress', step: 'secrets/rewrite', done, total, unit: 'Secrets' }),
      )
      options.emit({ type: 'note', level: 'info', text: `${count} Secrets were written again` })
    })
  let result = await applyAs(await beginEncryption(target), intent)
  // The next phase needs all API servers. The next change continues.
  if (goal || controlPlanes(target.cluster).some(({ name }) => absent.includes(name))) return result
  for (let next = await nextPhase(target, rewrite); next; next = await nextPhase(target, rewrite)) {
    options.emit({ type: 'note', level: 'info', text: next.aim })
    result = together(result, await applyAs(next.cluster, { absent, measure, addons }))
  }
  return result
}

/** Makes the machines of a lab where they are missing, and does what is missing on all. */
const reconcileOnce = async ({ target, options, baseline }: Context<ApplyOptions>, given: BuildOptions): Promise<ApplyResult> => {
  const { cluster, lab, fleet } = target
  fleet.guard?.(options.requireLock)
  const startedMs = performance.now()
  await renewOldAuthorities(target, lifetimes.renewMs, options)
  const intent = await withUnfinishedRestore(target, given, () => hasQuorum(target, options))
  let changed = false
  const { emit, stages } = collectStages((body) => {
    if (body.type === 'step.done' && body.changed) changed = true
    options.emit(body)
    // The first API server responds, so its machine no longer needs more processor time than the others.
    if (body.type === 'step.done' && body.step === 'control-plane/answer') void lab?.favour(undefined)
  })
  if (lab) {
    await requireCompatibleLabs(cluster)
    await lab.requireHost(emit)
  }
  const recorded = intent.kubernetesDigest ?? (await recordedDigest(target.state, cluster.kubernetesVersion))
  let preparing: Promise<Bundle> | undefined
  const bundle = (): Promise<Bundle> => {
    preparing ??= bundleFor(cluster, { ...options, emit }, { forLab: lab !== undefined, kubernetesDigest: recorded })
    return preparing
  }
  if (lab) {
    await bundle()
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
      ...(intent.beginsAgain ? { beginsAgain: true } : {}),
      ...(intent.dataLost ? { dataLost: intent.dataLost } : {}),
      ...(lab ? {} : { uninspected: new Set(baseline.unanswered.keys()) }),
      overwrite: options.overwrite,
      acceptLoss: options.acceptLoss,
      excused: options.excused,
      upload: async (machine) => uploader(cluster, fleet, await bundle(), emit, options.signal)(machine),
      uploadToHost: async (node) => hostedUploader(cluster, await bundle())(node),
    })
    close = session.close
    // Before the first change, because it can take minutes, or fail.
    if (!lab && (await lacksPrograms(session))) await bundle()
    // A restore replaces the data, and the cluster may not serve.
    if (!intent.restore) await backUpBeforeTakeover(session, bundle)
    const part = lab && { lab, image: async () => labImageOf(await bundle()) }
    const kubernetesDigest = (await preparing)?.kubernetesDigest ?? recorded
    const work = (): Promise<Built> => buildCluster(session, part, () => changed, { ...intent, kubernetesDigest })
    // A cluster that was never in service has no clients.
    const isMeasured = intent.measure === true && (await session.ctx.inService())
    const { result: built, clients } = isMeasured
      ? await whileMeasuringIfServing({ ...session, cluster: asClientsKnow(baseline.files[0], session.cluster) }, lab, work, {
          away: await joining(target, intent),
          probes: options.probes,
        })
      : { result: await work() }
    const changes = built.outcome.results.flatMap((r) => (r.outcome === 'changed' ? [{ step: r.step, reason: r.reason ?? '' }] : []))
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
