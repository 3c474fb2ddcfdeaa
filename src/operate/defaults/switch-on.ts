// Decides which defaults `apply` and `up` switch on. A new cluster gets all of them. One that exists
// gets them only on a good day, and only those that cost it nothing. Other commands switch nothing on.

import { X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import {
  listUndecidedProtections,
  type ProtectionName,
  protections,
} from '../../config/protections/protections.js'
import { keptMachines } from '../../features/takeover/model.js'
import { readTakeover } from '../../features/takeover/operate/record.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { listPlannedSteps, type Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import { readCertificate } from '../../pki/cas.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { listFailedChecks } from '../change/baseline.js'
import type { Proposal } from '../change/command.js'
import { type ChangeContext, withCluster } from '../change/context.js'
import { listUnreachableMachines } from '../change/identify.js'
import { planProposal } from '../change/propose.js'
import type { PlanOptions } from '../options.js'
import { conditions } from './conditions.js'

type Context = ChangeContext<PlanOptions>

const switchOn = async (
  { cluster, state }: Target,
  names: readonly ProtectionName[],
): Promise<Cluster> => {
  let result = cluster
  for (const name of names) {
    const desired = protections[name].switchOn(result)
    result = (await conditions[name].adapt?.(desired, state.providerName)) ?? desired
  }

  return result
}

/** After its first upgrade, only the key of its CA still shows it: kubeadm's is an RSA key. */
const wasTakenOver = async ({
  cluster,
  state,
}: Pick<Target, 'cluster' | 'state'>): Promise<boolean> => {
  if (cluster.keep || keptMachines(cluster).length > 0 || (await readTakeover(state))) return true

  const certificate = await readCertificate(state.pki)
  return !!certificate && new X509Certificate(certificate).publicKey.asymmetricKeyType === 'rsa'
}

/** Why this is no day for a new default, as a clause. */
const findTrouble = ({ baseline }: ChangeContext): string | undefined => {
  const [unreachable] = listUnreachableMachines(baseline)
  if (unreachable) return `${unreachable} does not respond`

  const [failedCheck] = listFailedChecks(baseline)
  if (failedCheck) return `the check ${failedCheck.id} does not pass`

  if (baseline.intended || baseline.checks.length === 0) return 'another change is unfinished'
  return undefined
}

const findRepair = (plan: Plan): string | undefined => {
  const repair = listPlannedSteps(plan)
    .flatMap(({ differences = [] }) => differences)
    .find(({ isRepair }) => isRepair)

  return repair && `this run repairs ${repair.of}`
}

const listTitles = (names: readonly ProtectionName[]): string =>
  names.map((name) => protections[name].title).join(', ')

const note = ({ options }: Context, text: string): void =>
  options.emit({ type: 'note', level: 'info', text })

const postpone = (context: Context, names: readonly ProtectionName[], trouble: string): void =>
  note(context, `left for a later run, because ${trouble}: ${listTitles(names)}`)

const leaveOff = (context: Context, name: ProtectionName, obstacle: string): void => {
  const { title, line } = protections[name]
  note(context, `left off, because ${obstacle}: ${title}. To switch it on, set ${line}`)
}

/** Selects the protections that the health of the cluster and their conditions allow. */
const selectPossible = async (
  context: Context,
  undecided: readonly ProtectionName[],
): Promise<ProtectionName[]> => {
  const trouble = findTrouble(context)
  if (trouble) {
    postpone(context, undecided, trouble)
    return []
  }

  const possible: ProtectionName[] = []
  for (const name of undecided) {
    const desired = await switchOn(context.target, [name])
    const obstacle = await conditions[name].findObstacle?.(context, desired)

    if (obstacle) leaveOff(context, name, obstacle)
    else possible.push(name)
  }

  return possible
}

/** Plans like the command itself, which then reports everything that it finds. */
const planQuietly = async (
  proposal: Proposal<PlanOptions>,
  context: Context,
  names: readonly ProtectionName[],
): Promise<Plan> => {
  const emit: Emit = (event) => {
    if (event.type !== 'warned' && event.type !== 'note') context.options.emit(event)
  }

  const quietContext = { ...context, options: { ...context.options, emit } }
  const cluster = await switchOn(context.target, names)
  return planProposal(proposal, withCluster(quietContext, cluster), { isPreview: false })
}

/**
 * Plans the change with these protections, and selects those that it allows. A default must never
 * be the reason for a refusal, such as that of a file with manual edits.
 */
const selectAccepted = async (
  proposal: Proposal<PlanOptions>,
  context: Context,
  possible: readonly ProtectionName[],
): Promise<readonly ProtectionName[]> => {
  const findRefusal = async (names: readonly ProtectionName[]): Promise<Problem | undefined> =>
    (await planQuietly(proposal, context, names)).refusals?.[0]

  const plan = await planQuietly(proposal, context, possible)
  const repair = findRepair(plan)
  if (repair) {
    postpone(context, possible, repair)
    return []
  }
  if (!plan.refusals?.length) return possible

  // The command is refused in any case, and says why.
  if (await findRefusal([])) return []

  const accepted: ProtectionName[] = []
  for (const name of possible) {
    const refusal = await findRefusal([...accepted, name])

    if (refusal) leaveOff(context, name, `the change would be refused with ${refusal.code}`)
    else accepted.push(name)
  }

  return accepted
}

/** A cluster that has never been in service gets all defaults, because nobody depends on it. */
export const withDefaultsIfNew = async (target: Target): Promise<Target> => {
  const { served, providerName } = target.state
  if (existsSync(served)) return target

  const cluster = await switchOn(target, listUndecidedProtections(target.cluster))
  return createTarget(cluster, providerName)
}

/**
 * Returns the spec of an existing cluster with the defaults that this run switches on, and says
 * which ones wait.
 */
export const selectDefaults = async (
  proposal: Proposal<PlanOptions>,
  context: Context,
): Promise<Cluster> => {
  const { target } = context
  const undecided = listUndecidedProtections(target.cluster)
  if (undecided.length === 0 || (await wasTakenOver(target))) return target.cluster

  const possible = await selectPossible(context, undecided)
  const accepted = possible.length > 0 ? await selectAccepted(proposal, context, possible) : []
  if (accepted.length > 0) note(context, `new by default: ${listTitles(accepted)}`)

  return switchOn(target, accepted)
}
