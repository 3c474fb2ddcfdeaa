import { existsSync } from 'node:fs'
import { type Cluster, controlPlanes } from '../../../model/cluster.js'
import type { Target } from '../../../operate/access/place.js'
import type { KeyEdit, Preparation, Round } from '../../../operate/reconcile/plan/round.js'
import type { StateDir } from '../../../operate/state/state.js'
import { phase, type Stage } from '../../../plan/phases.js'
import type { StepWork } from '../../../steps/step.js'
import { encryptsSecrets } from '../../hardening/model.js'
import {
  beginningWith,
  forgetting,
  isSettled,
  keepEncryption,
  makeKey,
  reading,
  writesPlain,
  writing,
} from '../pki.js'
import { type Encryption, plain, readEncryption, unencrypted } from '../render.js'
import { rewriteSecrets } from '../steps/rewrite-secrets.js'

type Place = Pick<Target, 'cluster' | 'state'>

/** The first phase towards what the file says. The same object if there is nothing to begin. */
const begin = (from: Encryption, { cluster, state }: Place): Encryption => {
  if (!encryptsSecrets(cluster)) {
    if (writesPlain(from) && from.next === undefined) return from
    // No Secret has this key yet. The profile may be the reason why the last change failed, so it
    // is not applied again.
    return writesPlain(from) && from.forms.length === 2 ? forgetting(from) : writing(from, plain)
  }

  if (!writesPlain(from) || from.next !== undefined) return from

  return from === unencrypted && !existsSync(state.served)
    ? beginningWith(makeKey())
    : reading(from, makeKey())
}

/**
 * A cluster keeps the profile until its Secrets are decrypted. So its records say that it needs the
 * keys.
 */
const withKeys = (cluster: Cluster, { keys }: Encryption): Cluster =>
  keys.length > 0 && !encryptsSecrets(cluster)
    ? { ...cluster, security: { ...cluster.security, profile: 'hardened' } }
    : cluster

const keeping =
  (encryption: Encryption): KeyEdit =>
  (pki) =>
    keepEncryption(pki, encryption)

const secretsStage: Stage = {
  id: 'secrets',
  title: 'Encryption of Secrets',
  phases: [phase('secrets/rewrite', 'all Secrets are written again, unchanged', 'cluster')],
}

const rewriteWork: StepWork = {
  observe: async () => ({
    state: 'todo',
    reason: 'some are stored in a form that the API servers will no longer read',
  }),
  run: async (ctx) => {
    const count = await rewriteSecrets(ctx, (done, total) =>
      ctx.emit({ type: 'step.progress', step: 'secrets/rewrite', done, total, unit: 'Secrets' }),
    )
    ctx.emit({ type: 'note', level: 'info', text: `${count} Secrets were written again` })
  },
}

const rewriting: Preparation = () => ({
  stages: [secretsStage],
  work: { 'secrets/rewrite': rewriteWork },
})

const aimOf = (from: Encryption, to: Encryption): string => {
  if (from.next !== undefined) return 'all API servers have the new key, and now write with it'
  return writesPlain(to)
    ? 'all Secrets are decrypted'
    : 'all Secrets are encrypted with the current key, and the API servers lose the others'
}

/**
 * Lets the rounds that apply the file begin the change of keys that it asks for, and adds a round
 * for each further phase of features/encryption/pki.ts. These need all API servers, so without one
 * of them, the next change continues.
 */
export const withKeysOfSecrets = async (
  ofFile: readonly Round[],
  state: StateDir,
): Promise<Round[]> => {
  let keys = (await readEncryption(state.pki)) ?? unencrypted

  const entering = (round: Round, next: Encryption): Round => {
    const keyEdits = [...(round.keyEdits ?? []), ...(next === keys ? [] : [keeping(next)])]
    keys = next

    const cluster = withKeys(round.cluster, keys)
    return {
      ...round,
      keyEdits,
      cluster,
      goal: round.goal ?? (cluster === round.cluster ? undefined : round.cluster),
    }
  }

  const rounds = ofFile.map((round) =>
    entering(round, begin(keys, { cluster: round.cluster, state })),
  )

  const { cluster, absent = [], addons, measure } = ofFile.at(-1) as Round
  const getsKeys = controlPlanes(cluster)
  if (getsKeys.some(({ name }) => absent.includes(name))) return rounds

  while (!isSettled(keys)) {
    const next = keys.next === undefined ? forgetting(keys) : writing(keys, keys.next)
    const preparations = keys.next === undefined ? [rewriting] : []
    rounds.push(
      entering(
        { cluster, absent, addons, measure, aim: aimOf(keys, next), preparations, getsKeys },
        next,
      ),
    )
  }

  return keys.rotates
    ? rounds.with(-1, {
        ...(rounds.at(-1) as Round),
        conclude: keeping({ ...keys, rotates: false }),
      })
    : rounds
}
