// Collects what causes.ts needs to know about a machine.

import { sha256 } from '../../base/sha256.js'
import { fallBackTo } from '../../base/trace.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { hasLogin } from '../../model/condition.js'
import { pkiDir } from '../../model/managed-file.js'
import { type MachineComponents, observeComponents } from '../../observe/components/facts.js'
import { findComponentFailure } from '../../observe/components/failures.js'
import { observeMachine } from '../../observe/machine-facts.js'
import type { StepContext } from '../context.js'
import { isCredential } from '../edits/managed-files.js'
import type { MachineEvidence } from './causes.js'
import { type FileEdit, readEdit } from './edits.js'

const timeoutMs = 12_000

/** Enough for all members of the largest etcd. */
const maxMachines = 7

/** Checks also name things that are not machines, such as the members of an external etcd. */
export const selectMachines = ({ cluster }: StepContext, names: readonly string[]): string[] =>
  cluster.machines
    .map(({ name }) => name)
    .filter((name) => names.includes(name) && hasLogin(cluster, name))
    .slice(0, maxMachines)

/** The current state of a machine's components. `suspects` are those whose log is needed anyway. */
export const readComponents = (
  { cluster, fleet, signal }: StepContext,
  machine: string,
  suspects?: readonly string[],
): Promise<MachineComponents> => {
  const spec = getMachineByName(cluster.machines, machine)
  return observeComponents(fleet.machine(machine), cluster, spec, { timeoutMs, signal, suspects })
}

const findChangedCredentials = async (ctx: StepContext, machine: string): Promise<string[]> => {
  if (ctx.cluster.observed) return []

  // A read-only session has no files for a machine while a certificate is due for renewal.
  const desiredFiles = await ctx.desired(machine)
  if (!desiredFiles) return [`a certificate in ${pkiDir}`]

  const credentials = desiredFiles.filter(isCredential)
  const query = { files: credentials.map(({ path }) => path), units: [] }
  const { reachable, files } = await observeMachine(ctx.fleet.machine(machine), query)
  if (!reachable) return []

  return credentials
    .filter(({ path, content }) => files[path] !== sha256(content))
    .map(({ path }) => path)
}

const readEdits = async (
  { fleet }: StepContext,
  { machine, paths, changeTimes }: MachineComponents,
): Promise<FileEdit[]> => {
  const edits = await Promise.all(
    paths.edited.map((path) => readEdit(fleet.machine(machine), path, changeTimes?.[path])),
  )
  return edits.filter((edit) => edit !== undefined)
}

/** Changes nothing. A machine that does not respond has no components in the result. */
export const collectEvidence = async (
  ctx: StepContext,
  machine: string,
  suspects: readonly string[] = [],
): Promise<MachineEvidence> => {
  const keepsBinaries = getMachineByName(ctx.cluster.machines, machine).keep !== undefined
  const facts = { ...(await readComponents(ctx, machine, suspects)), keepsBinaries }
  const hasFailure = suspects.length > 0 || facts.components.some(findComponentFailure)
  if (facts.error || !hasFailure) return { ...facts, changedCredentials: [], edits: [] }

  const changedCredentials = await findChangedCredentials(ctx, machine).catch(fallBackTo([]))
  return { ...facts, changedCredentials, edits: await readEdits(ctx, facts) }
}
