import { readFileSync } from 'node:fs'
import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'
import type { SecretSource } from '../model/settings/field-types.js'

const readSecretFile = (file: string, field: string): string => {
  try {
    return readFileSync(file, 'utf8').replace(/\r?\n$/, '')
  } catch (cause) {
    throw problemError(
      'secret-missing',
      { field, source: file, reason: describeError(cause) },
      { cause },
    )
  }
}

/**
 * Reads the secret that a field refers to, without a file's trailing newline. Throws
 * secret-missing.
 */
export const readSecret = (source: SecretSource, field: string): string => {
  const value = 'file' in source ? readSecretFile(source.file, field) : process.env[source.env]
  if (value) return value

  const reason = value === undefined ? 'the variable is not set' : 'it is empty'
  throw problemError('secret-missing', {
    field,
    source: 'file' in source ? source.file : `$${source.env}`,
    reason,
  })
}
