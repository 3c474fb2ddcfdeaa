// The last redaction pass of a bug report: hides the passwords that the cluster file refers to.

import { discardError } from '../../base/trace.js'
import { readSecret } from '../../config/secret.js'
import { hidden } from '../../log-filter/tokens.js'
import type { SecretSource } from '../../model/settings/field-types.js'

/** A shorter string would also match unrelated text by chance. */
const minSecretLength = 6

const isSecretSource = (value: object): value is SecretSource =>
  Object.keys(value).length === 1 &&
  Object.entries(value).every(
    ([key, text]) => ['env', 'file'].includes(key) && typeof text === 'string',
  )

/** Reads the passwords from the environment variables and files that a cluster refers to. */
export const readKnownSecrets = (value: unknown): string[] => {
  if (typeof value !== 'object' || value === null) return []
  if (!isSecretSource(value)) return Object.values(value).flatMap(readKnownSecrets)

  try {
    return readSecret(value, '').split('\n')
  } catch (error) {
    discardError(error)
    // Skip an unreadable secret: the allowlist filters redact the report without this list.
    return []
  }
}

/** Runs after the filters, to catch a password that looks like a name or like ordinary text. */
export const hideKnownSecrets = (text: string, secrets: readonly string[]): string =>
  secrets
    .map((secret) => secret.trim())
    .filter((secret) => secret.length >= minSecretLength)
    .sort((a, b) => b.length - a.length)
    .reduce((filtered, secret) => filtered.replaceAll(secret, hidden), text)
