import { existsSync } from 'node:fs'
import type { Cluster } from '../../../model/cluster.js'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import type { Target } from '../../../operate/access/place.js'
import { encryptsSecrets } from '../../hardening/model.js'
import { beginningWith, forgetting, isSettled, keepEncryption, makeKey, reading, writesPlain, writing } from '../pki.js'
import { type Encryption, plain, readEncryption, unencrypted } from '../render.js'

type Place = Pick<Target, 'cluster' | 'state'>

/** The first phase towards what the file says. The same object if there is nothing to begin. */
const begin = (from: Encryption, { cluster, state }: Place): Encryption => {
  if (!encryptsSecrets(cluster)) {
    if (writesPlain(from) && from.next === undefined) return from
    // No Secret has this key yet. The profile may be the reason why the last change failed, so it is not applied again.
    return writesPlain(from) && from.forms.length === 2 ? forgetting(from) : writing(from, plain)
  }
  if (!writesPlain(from) || from.next !== undefined) return from
  return from === unencrypted && !existsSync(state.served) ? beginningWith(makeKey()) : reading(from, makeKey())
}

/** A cluster keeps the profile until its Secrets are decrypted. So its records say that it needs the keys. */
const withKeys = (cluster: Cluster, { keys }: Encryption): Cluster =>
  keys.length > 0 && !encryptsSecrets(cluster) ? { ...cluster, security: { ...cluster.security, profile: 'hardened' } } : cluster

/** Begins the change of keys that the file asks for, on this computer. Returns the cluster to apply first. */
export const beginEncryption = async (target: Place): Promise<Cluster> => {
  const from = (await readEncryption(target.state.pki)) ?? unencrypted
  const to = begin(from, target)
  if (to !== from) await keepEncryption(target.state.pki, to)
  return withKeys(target.cluster, to)
}

/**
 * Enters the next phase of features/encryption/pki.ts. All API servers must run with the current one. Returns the cluster to apply then, and what the
 * phase does; undefined at the end.
 */
export const nextPhase = async (target: Place, rewrite: () => Promise<void>): Promise<{ cluster: Cluster; aim: string } | undefined> => {
  const { cluster, state } = target
  const from = await readEncryption(state.pki)
  if (!from) return undefined
  if (isSettled(from)) {
    if (from.rotates) await keepEncryption(state.pki, { ...from, rotates: false })
    return undefined
  }
  if (from.next === undefined) await rewrite()
  const to = from.next === undefined ? forgetting(from) : writing(from, from.next)
  await keepEncryption(state.pki, to)
  const last = writesPlain(to) ? 'no Secret is encrypted any more' : 'all Secrets have the current key, and the API servers need no other'
  return { cluster: withKeys(cluster, to), aim: from.next === undefined ? last : 'all API servers have the new key, and now write with it' }
}

const stage = { id: 'secrets', title: 'Encryption of Secrets' }

const remainingWork = (from: Encryption): [id: string, title: string, reason: string][] => {
  if (isSettled(from)) return []
  if (writesPlain(from) && from.next === undefined)
    return [['decrypt', 'all Secrets are decrypted', 'before the profile is removed; the API servers restart once more, one at a time']]
  const rewrite: [string, string, string] = [
    'rewrite',
    'all Secrets are encrypted with the current key',
    'each is written again, unchanged',
  ]
  if (from.next === undefined) return [rewrite]
  return [['write', 'the API servers write with the new key', 'when all can read with it; they restart once more, one at a time'], rewrite]
}

/** Adds the phases that follow the steps of a plan, or precede them. */
export const withEncryptionSteps = async (plan: Plan, target: Place): Promise<Plan> => {
  const steps = remainingWork(begin((await readEncryption(target.state.pki)) ?? unencrypted, target)).map(
    ([id, title, reason]): PlannedStep => ({
      id: `${stage.id}/${id}`,
      stage: stage.id,
      title,
      needs: [],
      lane: 'any',
      risk: id === 'rewrite' ? 'none' : 'restart',
      state: 'todo',
      reason,
    }),
  )
  return steps.length > 0 ? { ...plan, stages: [...plan.stages, stage], steps: [...plan.steps, ...steps] } : plan
}
