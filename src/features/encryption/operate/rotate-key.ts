import type { CheckResult } from '../../../model/check.js'
import type { ClientStats } from '../../../model/event.js'
import { problemError } from '../../../model/problem.js'
import { findTarget } from '../../../operate/access/find-target.js'
import { requireRunning } from '../../../operate/access/require-running.js'
import { runChange } from '../../../operate/change/path.js'
import type { ApplyOptions } from '../../../operate/options.js'
import { buildApplyCommand } from '../../../operate/reconcile/apply.js'
import type { KeyEdit } from '../../../operate/reconcile/plan/round.js'
import { withoutOtherEdits } from '../../../operate/reconcile/validation/other-edits.js'
import { encryptsSecrets, hasUserEncryption } from '../model.js'
import { generateEncryptionKey, saveEncryption, withReadKey } from '../pki.js'
import { readEncryption } from '../render.js'

export interface KeyRotated {
  cluster: string
  /** The name of the new key, which is in the prefix of each stored Secret. */
  key: string
  ms: number
  clients: ClientStats[]
  checks: CheckResult[]
}

/**
 * Rotates the Secret encryption key in the phases of features/encryption/pki.ts. After an
 * interruption, another call continues, and so does `apply`. Throws secrets-not-encrypted and
 * cluster-unhealthy before any change, and the errors of `apply`.
 */
export const rotateKey = async (
  file: string | undefined,
  options: ApplyOptions,
): Promise<KeyRotated> => {
  const target = await withoutOtherEdits(await findTarget(file, options.emit), options.emit)
  const { cluster, state } = target
  await requireRunning(target, 'secrets rotate-key NAME')

  const currentKeys = encryptsSecrets(cluster) ? await readEncryption(state.pki) : undefined
  const isResuming = currentKeys?.rotates === true || currentKeys?.next !== undefined

  const edit: KeyEdit = async (pki) => {
    const keys = encryptsSecrets(cluster) ? await readEncryption(pki) : undefined
    if (!keys) {
      const reason = hasUserEncryption(cluster)
        ? 'it uses your own encryption-provider-config'
        : 'it does not encrypt them'
      throw problemError('secrets-not-encrypted', { cluster: cluster.name, reason })
    }

    const isInProgress = keys.rotates || keys.next !== undefined
    const nextKeys = isInProgress ? keys : withReadKey(keys, generateEncryptionKey())
    await saveEncryption(pki, { ...nextKeys, rotates: true })
  }

  const aim = isResuming
    ? 'continues the interrupted key rotation'
    : 'all API servers get the new key, only for reading'

  const command = buildApplyCommand(
    'secrets rotate-key',
    { file, onlyKeys: true, needsHealth: encryptsSecrets(cluster) && !isResuming },
    { edit, aim, measure: true },
  )

  const { ms, clients = [], checks } = await runChange(command, target, options)
  return {
    cluster: cluster.name,
    key: (await readEncryption(state.pki))?.forms[0] ?? '',
    ms,
    clients,
    checks,
  }
}
