// Keeps passwords and keys out of cluster file error messages, which end up in logs and bug
// reports.

import type { Problem } from '../model/problem.js'

/** Matches a key that suggests a secret value, including misspellings and other tools' names. */
const secretName =
  /(?:pas+[wo]\w*|pass(?:phrase)?|pwd|secret\w*|token|credentials?|auth|(?:access|api|private)[-_]?key)["']?\s*[:=]|\bpassword\s/i

/** Each matches a secret. Its group is the text in front of the secret. */
const secretPatterns: readonly RegExp[] = [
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

const redact = (text: string): string =>
  secretPatterns.reduce((rest, pattern) => rest.replace(pattern, '$1***'), text)

/** The keys of problem data that quote the user's input. */
const userInputKeys = ['found', 'field', 'path']

/** Masks secrets in the user input that a problem quotes. */
export const withoutSecrets = ({ data, at, ...rest }: Problem): Problem => ({
  ...rest,
  data: Object.fromEntries(
    Object.entries(data).map(([name, value]) => [
      name,
      userInputKeys.includes(name) && typeof value === 'string' ? redact(value) : value,
    ]),
  ),
  ...(at ? { at: { ...at, ...(at.path ? { path: redact(at.path) } : {}) } } : {}),
})

const getIndentation = (line: string): number => line.search(/[^\s-]|-\S/)

/**
 * Whether a line, counted from 1, has a secret or continues one. It goes by indentation, because
 * the YAML may be invalid.
 */
export const mayHoldSecret = (lines: readonly string[], lineNumber: number): boolean => {
  const precedingLines = lines
    .slice(0, lineNumber)
    .filter((text, i) => i === lineNumber - 1 || !/^[\s-]*(#|$)/.test(text))

  // A line without a key continues the previous key's value, even if it has lost its indentation.
  const lastKeyIndex = precedingLines.findLastIndex((text) => /:(\s|$)/.test(text))
  const enclosingLines = precedingLines.splice(Math.max(0, lastKeyIndex))
  for (const text of precedingLines.toReversed()) {
    if (getIndentation(text) < getIndentation(enclosingLines[0] ?? '')) enclosingLines.unshift(text)
  }

  return enclosingLines.some((text) => redact(text) !== text)
}
