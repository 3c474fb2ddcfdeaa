import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { z } from 'zod'
import { discardError } from '../../base/trace.js'
import { parseRecord } from '../../config/record.js'
import { problemError } from '../../model/problem.js'
import { type PartFile, partPath } from '../../render/part.js'

/**
 * The form of Secrets that are not encrypted. Kubernetes gives this name to the provider for them.
 */
export const plain = 'identity'

const key = z.strictObject({ name: z.string(), secret: z.string() })
export type EncryptionKey = z.infer<typeof key>

const shared = {
  /** Increases with each change. */
  serial: z.int(),
  /**
   * The forms that stored Secrets can have: names of keys, or `plain`. API servers write the first.
   */
  forms: z.array(z.string()).min(1),
  /** A key of `forms` that becomes the first when all API servers can read with it. */
  next: z.string().optional(),
  keys: z.array(key),
}

const schema = z.strictObject({
  ...shared,
  /** Only on this computer: former keys, for the snapshots of their time. */
  retired: z.array(key).optional(),
  /** Only on this computer: `secrets rotate-key` has begun and not ended. */
  rotates: z.boolean().optional(),
})

/**
 * The keys of Secrets, and how far their change has come. features/encryption/pki.ts changes them.
 */
export type Encryption = z.infer<typeof schema>

export const unencrypted: Encryption = { serial: 0, forms: [plain], keys: [] }

/** The same name in the state directory and in backups. */
export const encryptionName = 'encryption-keys.json'
/** On control planes, for other operators and for scheduled backups. */
export const sharedKeysPath = `/etc/kubernetes/${encryptionName}`

export const parseEncryption = (text: string, file: string, machine?: string): Encryption => {
  try {
    JSON.parse(text)
  } catch (error) {
    // The message of the parser would quote the text.
    discardError(error)
    throw problemError(
      'saved-record-damaged',
      { file, reason: 'it is not valid JSON' },
      machine === undefined ? {} : { machine },
    )
  }

  return parseRecord(schema, text, file, machine)
}

/** What control planes and backups have. Undefined without keys. */
export const sharedText = ({
  serial,
  forms,
  next,
  keys,
}: Encryption = unencrypted): string | undefined =>
  keys.length > 0 ? `${JSON.stringify({ serial, forms, next, keys })}\n` : undefined

/**
 * From the directory of the cluster's keys on this computer. Undefined if the cluster never had
 * keys for Secrets.
 */
export const readEncryption = async (dir: string): Promise<Encryption | undefined> => {
  const path = join(dir, encryptionName)
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return discardError(error)
    throw error
  })

  return text === undefined ? undefined : parseEncryption(text, path)
}

/**
 * Plain Secrets are always readable, so that writing them needs no preparation, and their end no
 * restart.
 */
export const renderEncryptionConfig = ({ forms, keys }: Encryption): string => {
  const providers = [...new Set([...forms, plain])].map((form) =>
    form === plain
      ? { identity: {} }
      : { secretbox: { keys: keys.filter(({ name }) => name === form) } },
  )

  return stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  })
}

export const encryptionConfig: PartFile = {
  name: 'hardened-encryption.yaml',
  secret: async ({ dir, readOnly }) => {
    const encryption = await readEncryption(dir)
    // A plan creates no key, but must show what restarts.
    if (encryption || readOnly) return renderEncryptionConfig(encryption ?? unencrypted)
    throw problemError('encryption-keys-missing', { path: join(dir, encryptionName) })
  },
}

export const encryptionConfigPath = partPath(encryptionConfig.name)
