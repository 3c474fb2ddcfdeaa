import type { Problem } from '../model/problem.js'

/** A name that announces a secret, also a misspelt one or one of another tool, up to its value. */
const secretName =
  /(?:pas+[wo]\w*|pass(?:phrase)?|pwd|secret\w*|token|credentials?|auth|(?:access|api|private)[-_]?key)["']?\s*[:=]|\bpassword\s/i

/** Each matches a secret. Its group is the text in front of the secret. */
const secrets: readonly RegExp[] = [
  new RegExp(
    String.raw`(${secretName.source})(?!\s*(?:\{\s*(?:env|file):[^,}]*\}|(?:true|false)(?![^\s,}]))).*`,
    'is',
  ),
  /(:\/\/).+(?=@)/,
  /(\w:)(?!\/\/)\S+(?=@)/,
  // USER:PASSWORD as a user name, or as the entry of a registry.
  /((?:user(?:name)?|\w\.\w+(?::\d+)?)["']?:\s+[^\s:]+:)\S.*/i,
  /(PRIVATE KEY-----|AGE-SECRET-KEY-).*/s,
  // PEM in base64, as in a kubeconfig.
  /(LS0tLS1CRUdJTi).+/s,
]

const hidden = (text: string): string =>
  secrets.reduce((rest, secret) => rest.replace(secret, '$1***'), text)

/** The data of problems that repeat what the user typed. */
const quoting = ['found', 'field', 'path']

/**
 * A problem of a cluster file, without the passwords and keys that it would quote. Messages end up
 * in logs and bug reports.
 */
export const withoutSecrets = ({ data, at, ...rest }: Problem): Problem => ({
  ...rest,
  data: Object.fromEntries(
    Object.entries(data).map(([name, value]) => [
      name,
      quoting.includes(name) && typeof value === 'string' ? hidden(value) : value,
    ]),
  ),
  ...(at ? { at: { ...at, ...(at.path ? { path: hidden(at.path) } : {}) } } : {}),
})

const depthOf = (line: string): number => line.search(/[^\s-]|-\S/)

/**
 * Whether a line, counted from 1, has a secret or continues one. It goes by indentation, because
 * the YAML may be invalid.
 */
export const mayHoldSecret = (lines: readonly string[], number: number): boolean => {
  const upToHere = lines
    .slice(0, number)
    .filter((text, i) => i === number - 1 || !/^[\s-]*(#|$)/.test(text))

  // Lines without a name belong to the last name, even if they have lost their indentation.
  const named = upToHere.findLastIndex((text) => /:(\s|$)/.test(text))
  const owners = upToHere.splice(Math.max(0, named))
  for (const text of upToHere.toReversed()) {
    if (depthOf(text) < depthOf(owners[0] ?? '')) owners.unshift(text)
  }

  return owners.some((text) => hidden(text) !== text)
}
