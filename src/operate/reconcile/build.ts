import { replaceFile } from '../../base/atomic-file.js'
import { confirmCluster } from '../../check/run-checks.js'
import { missingMembers, refusedChanges } from '../../config/fixed-fields.js'
import { versionChangeProblem } from '../../config/version-change.js'
import { parseVersion } from '../../config/versions.js'
import { hasLoaded } from '../../image/loaded.js'
import type { LabImage } from '../../lab/image.js'
import type { Lab } from '../../lab/lab.js'
import type { CheckResult } from '../../model/check.js'
import { type Cluster, controlPlanes, type MachineSpec, sameMachine, withoutMachines } from '../../model/cluster.js'
import type { Plan } from '../../model/plan.js'
import { ProblemError, problemError } from '../../model/problem.js'
import { servicesFirst } from '../../plan/older-version.js'
import { bootstrap, imagesStage, labStage, type Phase } from '../../plan/phases.js'
import { userEndpointUrl } from '../../render/endpoint.js'
import type { RunOutcome } from '../../run/runner.js'
import { loadedImagesWork } from '../../steps/loaded-images.js'
import type { StepWork } from '../../steps/step.js'
import type { Session } from '../access/session.js'
import { type ClaimsWorkOptions, claimsWork, firstAnswer, observing } from '../change/claims-work.js'
import { planTree, runTree, type Tree } from '../change/engine.js'
import { possibleFiles, readVersionRecord, recordApplied, recordIntended } from '../state/applied.js'
import { isOlder, versionBefore } from '../state/version-record.js'
import { expectAddons, noteAddons, reportAddons, withAddons } from './addons.js'
import { type Former, leaveFirst } from './former-machines.js'
import { hardeningTree } from './hardening.js'
import { keepingAddons } from './kept-addons.js'
import { endTakeover, takeoverTree, withAdopted } from './takeover/tree.js'

export interface LabPart {
  lab: Lab
  image: () => Promise<LabImage>
}

/** Creating a machine is an additional phase before the others, so that the first machines are installed while others still boot. */
const bootWork = ({ lab, image }: LabPart, signal: AbortSignal | undefined): StepWork => ({
  observe: async (_, machine) => ((await lab.isRunning(machine)) ? { state: 'done' } : { state: 'todo', reason: 'does not run' }),
  run: async (_, machine) => lab.boot(machine, await image(), signal),
})

/** What no fact tells about a change. */
export interface BuildOptions {
  /** Machines that were removed from the file. They leave the cluster before all other changes. */
  former?: Former
  /** Machines whose etcd data is gone for good. */
  dataLost?: readonly string[]
  /** Machines that are gone for now: nothing waits for them, nor for claims that need them. */
  absent?: readonly string[]
  /** Phases of a restore, beside those of building, and their work. */
  restore?: Tree
  /** The cluster begins with other data, as if it had never served. */
  beginsAgain?: boolean
  /** The cluster of the last part, if this is an earlier part of a change. */
  goal?: Cluster
  /** Of the programs of Kubernetes, if their version is not pinned. The cluster accepts no others later. */
  kubernetesDigest?: string | undefined
  /** An add-on that fails is an error, not only a warning. */
  requiresAddons?: boolean
  /** The add-ons stay as the data of etcd has them, whatever the files say. */
  keepsAddons?: boolean | undefined
  /** Whether to measure the outage for clients. */
  measure?: boolean | undefined
  /** Called immediately before the first step. */
  onAccepted?: (() => Promise<void>) | undefined
}

export interface Built {
  outcome: RunOutcome
  checks: CheckResult[]
  kubeconfigPath: string
}

const withImages = bootstrap.flatMap((stage) => (stage.id === 'machines' ? [stage, imagesStage] : [stage]))

/** The tree for building a cluster: the phases of plan/phases.ts, with the claims at the end. */
const buildingTree = async (
  session: Session,
  labPart: LabPart | undefined,
  claims: ClaimsWorkOptions,
  restore: Tree = { stages: [], work: {} },
): Promise<Tree> =>
  without(
    session.excused?.workers ?? [],
    await takeoverTree(
      session,
      await hardeningTree(session, {
        stages: [...(labPart ? [labStage] : []), ...(hasLoaded(session.state.images) ? withImages : bootstrap), ...restore.stages],
        ...(labPart ? { isRunning: (machine) => labPart.lab.isRunning(machine) } : {}),
        work: {
          ...restore.work,
          'images/load': loadedImagesWork(session.state.images),
          'claims/hold': claimsWork(session, claims),
          'control-plane/answer': firstAnswer(session),
          ...(labPart ? { 'lab/boot': bootWork(labPart, session.ctx.signal) } : {}),
        },
      }),
    ),
  )

/**
 * Throws if a running cluster does not support a change in the file: field-cannot-change, etcd-cannot-move, endpoint-in-use or
 * router-id-in-use.
 */
export const requirePossible = async (
  { cluster, state }: Pick<Session, 'cluster' | 'state'>,
  restore: Tree | undefined,
  running?: Cluster,
): Promise<void> => requireSupported(running ? [running] : await possibleFiles(state), cluster, restore)

const requireSupported = ([applied, ...begun]: readonly Cluster[], cluster: Cluster, restore: Tree | undefined): void => {
  // Only a restore that begins now brings the data to all members, wherever they are.
  const restored = restore?.work['restore/upload'] !== undefined
  const refused = applied ? refusedChanges(applied, cluster, { restored, begun }) : []
  if (refused.length > 0) throw new AggregateError(refused.map((one) => new ProblemError(one)))
}

/** Throws the errors of requirePossible, upgrade-skips-version and downgrade-adds-control-plane. Changes the order of the phases for a downgrade. */
const possible = async ({ cluster, state }: Session, tree: Tree, restore?: Tree, running?: Cluster): Promise<Tree> => {
  const [files, last] = await Promise.all([possibleFiles(state), readVersionRecord(state)])
  const [applied] = files
  requireSupported(running ? [running] : files, cluster, restore)
  if (!applied) return tree
  const to = cluster.kubernetesVersion
  const from = versionBefore(applied.kubernetesVersion, last, to)
  const problem = versionChangeProblem(from, to, isOlder(to, from))
  if (problem) throw new ProblemError(problem)
  if (parseVersion(to).minor >= parseVersion(from).minor) return tree
  // An unfinished change may have added control planes. They return with the others.
  const isNew = (one: MachineSpec): boolean => !files.some((file) => controlPlanes(file).some((other) => sameMachine(one, other)))
  const names = controlPlanes(cluster).flatMap((one) => (isNew(one) ? [one.name] : []))
  if (names.length > 0 && !restore) throw problemError('downgrade-adds-control-plane', { names: names.join(', '), from, to })
  return { ...tree, stages: servicesFirst(tree.stages) }
}

/** The same phases on the machines that are there. */
const without = (absent: readonly string[], tree: Tree): Tree => ({
  ...tree,
  stages: tree.stages.map((stage) => ({
    ...stage,
    phases: stage.phases.map((phase): Phase => {
      const { on } = phase
      return on === 'cluster' ? phase : { ...phase, on: (c) => on(c).filter((m) => !absent.includes(m.name)) }
    }),
  })),
})

const isVerified = ({ step, problem }: RunOutcome['results'][number]): boolean => step === 'claims/hold' && !problem

const withoutClaims = (tree: Tree): Tree => ({ ...tree, stages: tree.stages.filter(({ id }) => id !== 'claims') })

/** Which etcd members leave after an earlier part of a change. Its new members cannot be asked yet. */
const membersAfter = (running: Cluster, wanted: Cluster, former: Former | undefined): Readonly<Record<string, StepWork>> => {
  const leaves = (reason: string): StepWork => ({ observe: async () => ({ state: 'todo', reason }), run: async () => {} })
  const stale = missingMembers(wanted, running).filter((one) => !former?.machines.some(({ name }) => name === one.name))
  const names = stale.map((one) => one.name).join(', ')
  return {
    'leave/retire': leaves('no longer in the file'),
    'etcd/retire': names ? leaves(`${names} no longer in the file`) : { observe: async () => ({ state: 'done' }), run: async () => {} },
  }
}

/** Returns the missing steps without running them. `running`: the cluster after an earlier part of the change. `before`: the checks of the baseline. */
export const planCluster = async (
  opened: Session,
  lab: Lab | undefined,
  former?: Former,
  running?: Cluster,
  before: readonly CheckResult[] = [],
): Promise<Plan> => {
  const session = await withAdopted(opened)
  const image = (): never => {
    throw new Error('a plan starts no machines')
  }
  const tree = await buildingTree(session, lab && { lab, image }, { changed: () => false, hold: () => {}, before })
  const whole = leaveFirst(session, former, await possible(session, await withAddons(session, tree), undefined, running))
  return planTree(session, running ? { ...whole, work: { ...whole.work, ...membersAfter(running, session.cluster, former) } } : whole)
}

/** Runs the missing steps until the claims hold. `changed` shows whether a step of this run changed anything. */
export const buildCluster = async (
  opened: Session,
  labPart: LabPart | undefined,
  changed: () => boolean,
  { absent = [], restore, former, goal, kubernetesDigest, onAccepted, keepsAddons, requiresAddons = false }: BuildOptions = {},
): Promise<Built> => {
  const session = await withAdopted(opened)
  let checks: CheckResult[] = []
  const hold = (results: CheckResult[]): void => {
    checks = results
  }
  const building = await buildingTree(session, labPart, { changed, hold }, restore)
  // The next part of a change must not wait for an add-on.
  const whole = keepsAddons ? keepingAddons(session.cluster, building) : goal ? building : await withAddons(session, building)
  const tree = await possible(session, absent.length > 0 ? withoutClaims(without(absent, whole)) : whole, restore)
  await onAccepted?.()
  // Certificates are created while the machines boot, because the processor is idle then.
  for (const { name } of withoutMachines(session.cluster, session.excused?.workers ?? []).machines)
    session.ctx.desired(name).catch(() => undefined)
  const recorded = { ...session, kubernetesDigest, ...(goal ? { goal } : {}) }
  if (keepsAddons) await expectAddons(session)
  await recordIntended(recorded)
  const outcome = await runTree(session, leaveFirst(session, former, tree))
  if (absent.length > 0) checks = await confirmCluster(await observing(session))
  await noteAddons(session, outcome)
  await recordApplied(recorded)
  if (outcome.results.some(isVerified)) await endTakeover(session)
  const kubeconfigPath = await writeKubeconfig(session, await labPart?.lab.relayPort())
  reportAddons(session, outcome, requiresAddons)
  return { outcome, checks, kubeconfigPath }
}

/** Writes the kubeconfig for users of this computer: through the relay for a lab, directly to the endpoint for hosts. */
export const writeKubeconfig = async (session: Session, relayPort: number | undefined): Promise<string> => {
  const server = relayPort === undefined ? userEndpointUrl(session.cluster) : `https://127.0.0.1:${relayPort}`
  const text = await session.pki?.adminKubeconfig(session.cluster, server)
  if (text !== undefined) await replaceFile(session.state.kubeconfig, text)
  return session.state.kubeconfig
}
