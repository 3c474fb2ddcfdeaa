import { discardError } from '../../base/trace.js'
import { readSecret } from '../../config/secret.js'
import { hidden } from '../../log-filter/tokens.js'
import type { SecretSource } from '../../model/settings/kinds.js'

/** A shorter text also occurs by chance. */
const minLength = 6

const isSource = (value: object): value is SecretSource =>
  Object.keys(value).length === 1 &&
  Object.entries(value).every(
    ([key, text]) => ['env', 'file'].includes(key) && typeof text === 'string',
  )

/** Reads the passwords from the variables and files to which a cluster refers. */
export const readKnownSecrets = (value: unknown): string[] => {
  if (typeof value !== 'object' || value === null) return []
  if (!isSource(value)) return Object.values(value).flatMap(readKnownSecrets)

  try {
    return readSecret(value, '').split('\n')
  } catch (error) {
    discardError(error)
    // A report needs no password, and the filters do not depend on this list.
    return []
  }
}

/** Runs after the filters, for a password that looks like a name or like words of a message. */
export const hideKnownSecrets = (text: string, secrets: readonly string[]): string =>
  secrets
    .map((secret) => secret.trim())
    .filter((secret) => secret.length >= minLength)
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, hidden), text)
