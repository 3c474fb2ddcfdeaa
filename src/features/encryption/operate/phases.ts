// Turns a change of the Secret encryption keys into rounds (passes through the apply stages), one
// for each phase in ../pki.ts. A "form" is how a Secret is stored: a key name, or `identity`.

import { existsSync } from 'node:fs'
import { type Cluster, controlPlanes } from '../../../model/cluster.js'
import type { Target } from '../../../operate/access/cluster-target.js'
import type { KeyEdit, Preparation, Round } from '../../../operate/reconcile/plan/round.js'
import type { StateDir } from '../../../operate/state/state.js'
import { phase, type Stage } from '../../../plan/phases.js'
import type { StepWork } from '../../../steps/step.js'
import { encryptsSecrets } from '../model.js'
import {
  generateEncryptionKey,
  isSettled,
  saveEncryption,
  startWithKey,
  withoutOldKeys,
  withReadKey,
  withWriteForm,
  writesPlain,
} from '../pki.js'
import { type EncryptionState, identityProvider, readEncryption, unencrypted } from '../render.js'
import { rewriteSecrets } from '../steps/rewrite-secrets.js'

type ClusterAndState = Pick<Target, 'cluster' | 'state'>

/**
 * Returns the key state that starts enabling or disabling encryption, as the cluster file requires.
 * Returns `from` if there is no change to start.
 */
const beginKeyChange = (
  from: EncryptionState,
  { cluster, state }: ClusterAndState,
): EncryptionState => {
  if (!encryptsSecrets(cluster)) {
    if (writesPlain(from) && from.next === undefined) return from

    // A key that no Secret uses yet is dropped at once. Encryption may be the reason why the last
    // change failed, so it is not applied again.
    const isKeyUnused = writesPlain(from) && from.forms.length === 2
    return isKeyUnused ? withoutOldKeys(from) : withWriteForm(from, identityProvider)
  }

  if (!writesPlain(from) || from.next !== undefined) return from

  const isNewCluster = from === unencrypted && !existsSync(state.served)
  return isNewCluster
    ? startWithKey(generateEncryptionKey())
    : withReadKey(from, generateEncryptionKey())
}

/** The records of a cluster show that it needs the keys, until its Secrets are decrypted. */
const withEncryptionIfNeeded = (cluster: Cluster, { keys }: EncryptionState): Cluster =>
  keys.length > 0 && !encryptsSecrets(cluster)
    ? { ...cluster, security: { ...cluster.security, encryptSecrets: true } }
    : cluster

const toKeyEdit =
  (encryption: EncryptionState): KeyEdit =>
  (pki) =>
    saveEncryption(pki, encryption)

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

const prepareRewrite: Preparation = () => ({
  stages: [secretsStage],
  work: { 'secrets/rewrite': rewriteWork },
})

const describeAim = (from: EncryptionState, to: EncryptionState): string => {
  if (from.next !== undefined) return 'all API servers have the new key, and now write with it'
  return writesPlain(to)
    ? 'all Secrets are decrypted'
    : 'all Secrets are encrypted with the current key, and the API servers lose the others'
}

/**
 * Begins the key change that the cluster file requires in the rounds that apply the file, and adds
 * a round for each further phase (see features/encryption/pki.ts). Those rounds need all API
 * servers. If one is unreachable, they are left to the next change.
 */
export const withEncryptionRounds = async (
  fileRounds: readonly Round[],
  state: StateDir,
): Promise<Round[]> => {
  let keys = (await readEncryption(state.pki)) ?? unencrypted

  // A backup can bring keys to a cluster whose file says nothing about encryption.
  const requestedRounds = fileRounds.map((round) =>
    round.cluster.security?.encryptSecrets === false
      ? round
      : { ...round, cluster: withEncryptionIfNeeded(round.cluster, keys) },
  )

  const advanceKeys = (round: Round, next: EncryptionState): Round => {
    const keyEdits = [...(round.keyEdits ?? []), ...(next === keys ? [] : [toKeyEdit(next)])]
    keys = next

    const cluster = withEncryptionIfNeeded(round.cluster, keys)
    return {
      ...round,
      keyEdits,
      cluster,
      goal: round.goal ?? (cluster === round.cluster ? undefined : round.cluster),
    }
  }

  const rounds = requestedRounds.map((round) =>
    advanceKeys(round, beginKeyChange(keys, { cluster: round.cluster, state })),
  )

  const { cluster, absent = [], addons, measure } = requestedRounds.at(-1) as Round
  const keyRecipients = controlPlanes(cluster)
  if (keyRecipients.some(({ name }) => absent.includes(name))) return rounds

  while (!isSettled(keys)) {
    const next = keys.next === undefined ? withoutOldKeys(keys) : withWriteForm(keys, keys.next)
    const preparations = keys.next === undefined ? [prepareRewrite] : []
    const aim = describeAim(keys, next)
    rounds.push(
      advanceKeys({ cluster, absent, addons, measure, aim, preparations, keyRecipients }, next),
    )
  }

  if (!keys.rotates) return rounds

  const lastRound = rounds.at(-1) as Round
  return rounds.with(-1, { ...lastRound, recordCompletion: toKeyEdit({ ...keys, rotates: false }) })
}
