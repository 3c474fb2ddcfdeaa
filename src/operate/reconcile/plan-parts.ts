import { sha256 } from '../../base/sha256.js'
import type { CheckResult } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import { allSteps, type Plan, type PlannedStep } from '../../model/plan.js'
import { kubeadmStamp } from '../../steps/control-plane.js'
import { type Target, targetOf } from '../access/place.js'
import type { Session } from '../access/session.js'
import { withSession } from '../access/target.js'
import type { Context } from '../change/context.js'
import { failingFast } from '../change/fail-fast.js'
import { isIn } from '../change/former-hosts.js'
import { unreachableOf } from '../change/identify.js'
import { versionChangeIn } from '../change/versions.js'
import type { PlanOptions } from '../options.js'
import { planCluster } from './build.js'
import type { BuildOptions } from './build-options.js'
import { programsOf } from './bundle.js'
import { formerMachines } from './former-machines.js'
import { type Part, partsOf } from './parts.js'

/** The steps that make a cluster match its file, for all parts of the change. */
export const planParts = async (
  { target, options, baseline }: Context<PlanOptions>,
  { dataLost = [], addons }: BuildOptions,
): Promise<Plan> => {
  const change = versionChangeIn(baseline)
  const known = { ...options, dataLost, ...(await programsOf(target.cluster)) }
  const unreachableIn = ({ machines }: Cluster): string[] =>
    machines.flatMap((machine) => (isIn(target.cluster, machine) && unreachableOf(baseline).includes(machine.name) ? [machine.name] : []))
  const former = await formerMachines(target, options.gone)
  try {
    const parts = await partsOf(target, former)
    let earlier: Planned | undefined
    for (const part of parts) {
      const place = part.cluster === target.cluster ? target : targetOf(part.cluster, target.state.place)
      const observed = { ...place, fleet: failingFast(place.fleet, baseline) }
      const goal = part === parts.at(-1) ? undefined : target.cluster
      earlier = await withSession(observed, { ...known, unreachable: unreachableIn(part.cluster) }, async (session) => ({
        plan: await planPart(session, place, { ...part, addons, goal }, earlier, baseline.checks),
        cluster: part.cluster,
        files: part === parts.at(-1) ? new Map() : await filesAfter(session),
      }))
    }
    const leftOut = baseline.absent.length > 0 ? { leftOut: [...baseline.absent] } : {}
    return { ...(earlier as Planned).plan, ...leftOut, ...(change ? { version: { from: change.from, to: change.to } } : {}) }
  } finally {
    await former?.target.fleet.close()
  }
}

/** The plan of one part of a change, and what it leaves for the next one. */
interface Planned {
  plan: Plan
  cluster: Cluster
  files: ReadonlyMap<string, Files>
}

const planPart = async (
  session: Session,
  { lab }: Target,
  { aim, ...options }: Part & BuildOptions,
  earlier: Planned | undefined,
  checks: readonly CheckResult[],
): Promise<Plan> => {
  const changed = earlier && (await assume(session, earlier.files))
  const own = await planCluster(session, lab, options, earlier?.cluster, checks)
  const plan = earlier && changed ? { ...remaining(own, earlier.plan, changed), first: earlier.plan } : own
  return aim ? { ...plan, aim } : plan
}

type Files = Readonly<Record<string, string>>

/** Digests of the files on each machine after this part. Without those that have no keys yet. */
const filesAfter = async ({ cluster, ctx }: Session): Promise<ReadonlyMap<string, Files>> => {
  const found = cluster.machines.map(async ({ name }): Promise<[string, Files]> => {
    const files = (await ctx.desired(name)) ?? []
    const stamp = await kubeadmStamp(ctx, name)
    const written = files.map((one): [string, string] => [one.path, sha256(one.content)])
    return [name, Object.fromEntries([...written, ...(stamp ? [[stamp.file.path, stamp.digest]] : [])])]
  })
  return new Map(await Promise.all(found))
}

/** Lets the session see machines as the earlier part leaves them. Returns those whose files change again. */
const assume = async ({ cluster, ctx }: Session, after: ReadonlyMap<string, Files>): Promise<ReadonlySet<string>> => {
  const changed = cluster.machines.map(async ({ name }) => {
    const files = after.get(name) ?? {}
    await ctx.facts(name)
    ctx.learn(name, { files })
    const desired = await ctx.desired(name)
    // The files of a new machine are not known yet. They list the other machines.
    return !desired || desired.some((one) => files[one.path] !== sha256(one.content)) ? [name] : []
  })
  return new Set((await Promise.all(changed)).flat())
}

/** The next part of a change, without the work that earlier parts have done by then. */
const remaining = (then: Plan, first: Plan, changed: ReadonlySet<string>): Plan => {
  const done = new Set(allSteps(first).flatMap((step) => (step.state === 'todo' ? [step.id] : [])))
  const after = (step: PlannedStep): PlannedStep => {
    const { reason: _, problem: _none, interrupts, ...rest } = step
    if (step.state === 'done' || !done.has(step.id) || step.id === 'claims/hold') return step
    if (step.id.startsWith('machines/configure/') && changed.has(step.machine ?? ''))
      return { ...step, reason: 'other machines have changed' }
    // The static pods run with the configuration of the earlier part.
    return step.id.startsWith('control-plane/start/') && interrupts?.length ? step : { ...rest, state: 'done' }
  }
  return { ...then, steps: then.steps.map(after) }
}
