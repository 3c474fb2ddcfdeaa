// The file in which quorate stores the Secret encryption keys, and the EncryptionConfiguration that
// is rendered from it.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { formatYaml } from '../../base/format-yaml.js'
import { discardError } from '../../base/trace.js'
import { parseRecord } from '../../config/record.js'
import { problemError } from '../../model/problem.js'
import { type Feature, type PartFile, partPath } from '../../render/part.js'
import { encryptionFlag, encryptsSecrets } from './model.js'

/** The form of unencrypted Secrets, named after the Kubernetes provider that stores them. */
export const identityProvider = 'identity'

const keySchema = z.strictObject({ name: z.string(), secret: z.string() })
export type EncryptionKey = z.infer<typeof keySchema>

const sharedFields = {
  /** Increases with each change. */
  serial: z.int(),
  /**
   * The forms that stored Secrets can have: key names, or `identity`. API servers write the first.
   */
  forms: z.array(z.string()).min(1),
  /** A key of `forms` that becomes the first when all API servers can read with it. */
  next: z.string().optional(),
  keys: z.array(keySchema),
}

const schema = z.strictObject({
  ...sharedFields,
  /** Only on this computer: old keys, for the snapshots that were taken with them. */
  retired: z.array(keySchema).optional(),
  /** Only on this computer: `secrets rotate-key` has started and not finished. */
  rotates: z.boolean().optional(),
})

/** The Secret encryption keys and the progress of a key change. See features/encryption/pki.ts. */
export type EncryptionState = z.infer<typeof schema>

export const unencrypted: EncryptionState = { serial: 0, forms: [identityProvider], keys: [] }

/** The same name in the state directory and in backups. */
export const encryptionKeysFileName = 'encryption-keys.json'
/** On control planes, for other operators and for scheduled backups. */
export const sharedKeysPath = `/etc/kubernetes/${encryptionKeysFileName}`

export const parseEncryption = (text: string, file: string, machine?: string): EncryptionState => {
  try {
    JSON.parse(text)
  } catch (error) {
    // Drop the parser's message, because it could quote a key.
    discardError(error)
    throw problemError(
      'saved-record-damaged',
      { file, reason: 'it is not valid JSON' },
      machine === undefined ? {} : { machine },
    )
  }

  return parseRecord(schema, text, file, machine)
}

/** The content of the key file on control plane machines and in backups. Undefined without keys. */
export const serializeSharedKeys = ({
  serial,
  forms,
  next,
  keys,
}: EncryptionState = unencrypted): string | undefined =>
  keys.length > 0 ? `${JSON.stringify({ serial, forms, next, keys })}\n` : undefined

/**
 * Reads the key state from the local PKI directory. Undefined if the cluster never had encryption
 * keys.
 */
export const readEncryption = async (dir: string): Promise<EncryptionState | undefined> => {
  const path = join(dir, encryptionKeysFileName)
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return discardError(error)
    throw error
  })

  return text === undefined ? undefined : parseEncryption(text, path)
}

/**
 * Renders the API server's EncryptionConfiguration. It always includes the identity provider, so
 * writing unencrypted Secrets needs no read phase, and no restart is needed once none are left.
 */
export const renderEncryptionConfig = ({ forms, keys }: EncryptionState): string => {
  const providers = [...new Set([...forms, identityProvider])].map((form) =>
    form === identityProvider
      ? { identity: {} }
      : { secretbox: { keys: keys.filter(({ name }) => name === form) } },
  )

  return formatYaml({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  })
}

const encryptionConfig: PartFile = {
  // Also without the hardened profile: another name would restart the API servers that have it.
  name: 'hardened-encryption.yaml',
  secret: async ({ dir, readOnly }) => {
    const encryption = await readEncryption(dir)
    // A plan (`readOnly`) creates no key, but must show what restarts, so it tolerates missing
    // keys.
    if (encryption || readOnly) return renderEncryptionConfig(encryption ?? unencrypted)
    throw problemError('encryption-keys-missing', { path: join(dir, encryptionKeysFileName) })
  },
}

export const encryptionConfigPath = partPath(encryptionConfig.name)

export const encryptionControlPlane: Feature = (cluster) =>
  encryptsSecrets(cluster)
    ? {
        apiServer: { flags: { [encryptionFlag]: encryptionConfigPath }, files: [encryptionConfig] },
      }
    : {}
