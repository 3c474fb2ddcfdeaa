import type { CheckResult } from '../../model/check.js'
import type { ClientFigures } from '../../model/event.js'
import { encryptsSecrets, hasOwnEncryption } from '../../model/hardened.js'
import { problemError } from '../../model/problem.js'
import { keepEncryption, makeKey, reading } from '../../pki/encryption.js'
import { readEncryption } from '../../render/encryption.js'
import { requireRunning } from '../access/running.js'
import type { Context } from '../change/context.js'
import { change } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { outcomeOfApply, proposalToApply } from '../reconcile/applying.js'
import { type ApplyResult, reconcile } from '../reconcile/reconcile.js'
import { appliedTarget } from './rotate-ca.js'

export interface KeyRotated {
  cluster: string
  /** The name of the new key, with which the stored form of each Secret begins. */
  key: string
  ms: number
  clients: ClientFigures[]
  checks: CheckResult[]
}

/**
 * Replaces the key of Secrets in the phases of pki/encryption.ts. After an interruption, another call continues, and so does `apply`. Throws
 * secrets-not-encrypted and cluster-unhealthy before any change, and the errors of `apply`.
 */
export const rotateKey = async (file: string | undefined, options: ApplyOptions): Promise<KeyRotated> => {
  const target = await appliedTarget(file, options)
  const { cluster, state } = target
  await requireRunning(target, 'secrets rotate-key NAME')
  const run = async (context: Context<ApplyOptions>): Promise<ApplyResult> => {
    const from = await readEncryption(state.pki)
    if (!from || !encryptsSecrets(cluster)) {
      const reason = hasOwnEncryption(cluster) ? 'it uses your own encryption-provider-config' : 'it does not have the hardened profile'
      throw problemError('secrets-not-encrypted', { cluster: cluster.name, reason })
    }
    const isBegun = from.rotates === true || from.next !== undefined
    const text = isBegun ? 'continues the change of the key that was interrupted' : 'all API servers get the new key, only for reading'
    options.emit({ type: 'note', level: 'info', text })
    await keepEncryption(state.pki, { ...(isBegun ? from : reading(from, makeKey())), rotates: true })
    return reconcile(context, { measure: true })
  }
  const before = await readEncryption(state.pki)
  const needsHealth = encryptsSecrets(cluster) && !before?.rotates && before?.next === undefined
  const command = { ...proposalToApply({ file, needsHealth }), verb: 'secrets rotate-key', run, outcomeOf: outcomeOfApply }
  const { ms, clients = [], checks } = await change(command, target, options)
  return { cluster: cluster.name, key: (await readEncryption(state.pki))?.forms[0] ?? '', ms, clients, checks }
}
