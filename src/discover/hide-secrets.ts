import { isNode, isScalar, parseAllDocuments, visit } from 'yaml'
import { sha256 } from '../base/sha256.js'
import { hiddenValue } from '../model/survey.js'

/** `value` is that of a variable for a login program. */
const loginFields = /^(client-key-data|(id-|refresh-|access-)?token|password|client-secret|value)$/

const lineEnds = (text: string): string => text.replace(/[^\n]/g, '')

const withoutFields = (
  text: string,
  fields: RegExp,
  replace: (value: string) => string,
): string | undefined => {
  const found: { from: number; to: number; value: string }[] = []
  for (const document of parseAllDocuments(text, { uniqueKeys: false })) {
    if (document.errors.length > 0) return undefined

    visit(document, {
      Pair: (_, { key, value }) => {
        if (!isScalar(key) || !fields.test(String(key.value)) || !isNode(value) || !value.range) {
          return undefined
        }

        const [from, to] = value.range
        if (to > from) found.unshift({ from, to, value: String(value).trim() })
        return visit.SKIP
      },
    })
  }

  return found.reduce(
    (all, { from, to, value }) =>
      `${all.slice(0, from)}"${replace(value)}"${lineEnds(all.slice(from, to))}${all.slice(to)}`,
    text,
  )
}

/**
 * A text without private keys, the logins of a kubeconfig and the keys of Secrets. Every line keeps
 * its number. Undefined if it has such values and is not valid YAML, so that they cannot be found.
 */
export const hideSecrets = (given: string): string | undefined => {
  const text = given.replace(
    /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(-----END [A-Z ]*-----|$)/g,
    (key) => hiddenValue + lineEnds(key),
  )

  // corosync.conf can have its key as a value.
  if (/^[ \t]*totem[ \t]*\{/m.test(text)) {
    return text.replace(/^([ \t]*key[ \t]*:).*/gm, `$1 ${hiddenValue}`)
  }
  if (/kind"?: *["']?EncryptionConfig/.test(text)) {
    return withoutFields(text, /^secret$/, (key) => `${hiddenValue}${sha256(key).slice(0, 16)}`)
  }

  return /^(\s*"|\{.*")?users"?:/m.test(text)
    ? withoutFields(text, loginFields, () => hiddenValue)
    : text
}
