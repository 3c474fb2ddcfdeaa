import { isPair, isScalar, parseDocument, visit } from 'yaml'
import { readSecret } from '../../config/secret.js'
import type { SecretSource } from '../../model/settings/kinds.js'
import { hidden, hideSecrets } from '../../steps/edits/hide-secrets.js'

/** A shorter text also occurs by chance. */
const leastLength = 6
/** Fields of the cluster file whose content is free, so that any value in them can be a password. */
const freeFields: readonly unknown[] = ['values', 'patches', 'extraEnv']

const isSource = (value: object): value is SecretSource =>
  Object.keys(value).length === 1 && Object.entries(value).every(([key, text]) => ['env', 'file'].includes(key) && typeof text === 'string')

/** What the variables and files hold that a cluster names. One that cannot be read here is still hidden where it looks like a secret. */
export const secretsOf = (value: unknown): string[] => {
  if (typeof value !== 'object' || value === null) return []
  if (!isSource(value)) return Object.values(value).flatMap(secretsOf)
  try {
    return readSecret(value, '').split('\n')
  } catch {
    return []
  }
}

/** The text of a cluster file without comments and the values of its free fields, and those of the values that could be passwords. */
export const withoutFreeValues = (text: string): { text: string; secrets: string[] } => {
  const document = parseDocument(text)
  // Without its structure, nothing tells which text is a password.
  if (document.errors.length > 0) return { text: text.replace(/^( *(?:- )*[\w.-]+:(?= |$))?.*/gm, '$1'), secrets: [] }
  const secrets: string[] = []
  document.comment = document.commentBefore = null
  visit(document, {
    Node: (key, node, path) => {
      node.comment = node.commentBefore = null
      if (key === 'key' || !isScalar(node) || !path.some((one) => isPair(one) && isScalar(one.key) && freeFields.includes(one.key.value)))
        return
      if (/\d/.test(String(node.value)) && /[a-z]/i.test(String(node.value))) secrets.push(String(node.value))
      node.value = hidden
    },
  })
  return { text: String(document), secrets }
}

/** Hides these secrets, also as a URL or base64 has them, and everything else that looks like one. */
export const redactor = (secrets: readonly string[]): ((text: string) => string) => {
  const forms = secrets
    .map((secret) => secret.trim())
    .filter(({ length }) => length >= leastLength)
    .flatMap((secret) => [secret, encodeURIComponent(secret), JSON.stringify(secret).slice(1, -1), Buffer.from(secret).toString('base64')])
    .sort((a, b) => b.length - a.length)
  return (text) => hideSecrets(forms.reduce((rest, form) => rest.replaceAll(form, hidden), text)).join('\n')
}
