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
import { listPlannedSteps, type Plan } from '../../model/plan.js'
import { readCertificate } from '../../pki/cas.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { listFailedChecks } from '../change/baseline.js'
import type { Proposal } from '../change/command.js'
import type { ChangeContext } from '../change/context.js'
import { listUnreachableMachines } from '../change/identify.js'
import { previewChange } from '../change/path.js'
import type { PlanOptions } from '../options.js'
import { conditions } from './conditions.js'

/** The change that the operator has asked for, without new defaults. */
interface Request {
  target: Target
  proposal: Proposal<PlanOptions>
  options: PlanOptions
}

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
export const wasTakenOver = async ({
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

/** Observes and plans like the command itself, which then reports everything that it finds. */
const previewQuietly = (
  proposal: Proposal<PlanOptions>,
  cluster: Cluster,
  { target, options }: Request,
): Promise<Plan> =>
  previewChange(proposal, createTarget(cluster, target.state.providerName), {
    ...options,
    dryRun: false,
    emit: (event) => {
      if (event.type !== 'warned' && event.type !== 'note') options.emit(event)
    },
  })

const note = ({ options }: Request, text: string): void =>
  options.emit({ type: 'note', level: 'info', text })

const postpone = (request: Request, names: readonly ProtectionName[], trouble: string): [] => {
  note(request, `left for a later run, because ${trouble}: ${listTitles(names)}`)
  return []
}

const leaveOff = (request: Request, name: ProtectionName, obstacle: string): [] => {
  const { title, line } = protections[name]
  note(request, `left off, because ${obstacle}: ${title}. To switch it on, set ${line}`)
  return []
}

/** Observes the cluster, and selects the protections that its health and their conditions allow. */
const selectPossible = async (
  request: Request,
  undecided: readonly ProtectionName[],
): Promise<ProtectionName[]> => {
  const { target, proposal } = request
  const possible: ProtectionName[] = []

  const validate = async (context: ChangeContext<PlanOptions>): Promise<[]> => {
    const trouble = findTrouble(context)
    if (trouble) return postpone(request, undecided, trouble)

    for (const name of undecided) {
      const obstacle = await conditions[name].findObstacle?.(
        context,
        await switchOn(target, [name]),
      )
      if (obstacle) leaveOff(request, name, obstacle)
      else possible.push(name)
    }

    return []
  }

  await previewQuietly({ intent: proposal.intent, validate }, target.cluster, request)
  return possible
}

/**
 * Plans the change with these protections, and selects those that it allows. A default must never
 * be the reason for a refusal, such as that of a file with manual edits.
 */
const selectAccepted = async (
  request: Request,
  possible: readonly ProtectionName[],
): Promise<readonly ProtectionName[]> => {
  const planWith = async (names: readonly ProtectionName[]): Promise<Plan> =>
    previewQuietly(request.proposal, await switchOn(request.target, names), request)

  const plan = await planWith(possible)
  const repair = findRepair(plan)
  if (repair) return postpone(request, possible, repair)
  if (!plan.refusals?.length) return possible

  // The command is refused in any case, and says why.
  if ((await planWith([])).refusals?.length) return []

  const accepted: ProtectionName[] = []
  for (const name of possible) {
    const [refusal] = (await planWith([...accepted, name])).refusals ?? []
    if (refusal) leaveOff(request, name, `the change would be refused with ${refusal.code}`)
    else accepted.push(name)
  }

  return accepted
}

const withSwitchedOn = async (target: Target, names: readonly ProtectionName[]): Promise<Target> =>
  names.length > 0 ? createTarget(await switchOn(target, names), target.state.providerName) : target

/** A cluster that has never been in service gets all defaults, because nobody depends on it. */
export const withDefaultsIfNew = (target: Target): Promise<Target> =>
  withSwitchedOn(
    target,
    existsSync(target.state.served) ? [] : listUndecidedProtections(target.cluster),
  )

/** Returns the target with the defaults that this run switches on, and says which ones wait. */
export const withDefaults = async (
  target: Target,
  proposal: Proposal<PlanOptions>,
  options: PlanOptions,
): Promise<Target> => {
  if (!existsSync(target.state.served)) return withDefaultsIfNew(target)

  const undecided = listUndecidedProtections(target.cluster)
  if (undecided.length === 0 || (await wasTakenOver(target))) return target

  const request = { target, proposal, options }
  const possible = await selectPossible(request, undecided)
  const accepted = possible.length > 0 ? await selectAccepted(request, possible) : []
  if (accepted.length > 0) note(request, `new by default: ${listTitles(accepted)}`)

  return withSwitchedOn(target, accepted)
}
