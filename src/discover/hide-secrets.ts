import { isNode, isScalar, parseAllDocuments, visit } from 'yaml'
import { sha256 } from '../base/sha256.js'
import { redactedValue } from '../model/discovery.js'

/** `value` matches the environment variables of a credential plugin. */
const credentialFields =
  /^(client-key-data|(id-|refresh-|access-)?token|password|client-secret|value)$/

const keepNewlines = (text: string): string => text.replace(/[^\n]/g, '')

/** Replaces the values of matching YAML keys. Returns undefined if the text is not valid YAML. */
const redactFields = (
  text: string,
  fields: RegExp,
  replace: (value: string) => string,
): string | undefined => {
  const secrets: { from: number; to: number; value: string }[] = []
  for (const document of parseAllDocuments(text, { uniqueKeys: false })) {
    if (document.errors.length > 0) return undefined

    visit(document, {
      Pair: (_, { key, value }) => {
        if (!isScalar(key) || !fields.test(String(key.value)) || !isNode(value) || !value.range) {
          return undefined
        }

        const [from, to] = value.range
        // Collect in reverse order, so that a replacement does not shift the remaining offsets.
        if (to > from) secrets.unshift({ from, to, value: String(value).trim() })
        return visit.SKIP
      },
    })
  }

  return secrets.reduce(
    (result, { from, to, value }) =>
      `${result.slice(0, from)}"${replace(value)}"${keepNewlines(result.slice(from, to))}${result.slice(to)}`,
    text,
  )
}

/**
 * Redacts private keys, kubeconfig credentials and encryption keys in a file. Every line keeps
 * its number. Undefined if it has such values and is not valid YAML, so that they cannot be found.
 */
export const hideSecrets = (original: string): string | undefined => {
  const text = original.replace(
    /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(-----END [A-Z ]*-----|$)/g,
    (key) => redactedValue + keepNewlines(key),
  )

  // corosync.conf can have its key as a value.
  if (/^[ \t]*totem[ \t]*\{/m.test(text)) {
    return text.replace(/^([ \t]*key[ \t]*:).*/gm, `$1 ${redactedValue}`)
  }
  if (/kind"?: *["']?EncryptionConfig/.test(text)) {
    // A short hash lets rules compare the keys of different hosts.
    return redactFields(text, /^secret$/, (key) => `${redactedValue}${sha256(key).slice(0, 16)}`)
  }

  // A `users` key marks a kubeconfig.
  return /^(\s*"|\{.*")?users"?:/m.test(text)
    ? redactFields(text, credentialFields, () => redactedValue)
    : text
}
