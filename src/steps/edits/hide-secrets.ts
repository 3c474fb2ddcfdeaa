// Redacts keys, tokens and passwords by pattern, so that diffs and logs can be shown to the user.

export const secretPlaceholder = '(hidden)'

/** Matches the suffix of a field, flag or variable name whose value is secret. */
const secretName = `(?:pass(?:word|wd|phrase)?|pwd|secret|tokens?|credentials?|authorization|auth|(?:api|access|secret|private|secret_access|client|certificate|encryption|account)[-_]?key|[-_]key|key-data|-data|dockerconfigjson)`

/** Each pattern captures the text before a secret, and matches to the end of the secret. */
const secretPatterns: readonly RegExp[] = [
  // name: value, name = value and --name=value. Paths and booleans are not secrets.
  new RegExp(
    String.raw`(${secretName}["']?\s*[:=]\s*)(?!\s|["']?(?:true|false)["']?\s*$|["']?/(?:etc|var|run|usr)/|[|>][-+]?\s*$).+`,
    'i',
  ),
  // keepalived, haproxy, nginx and CoreDNS separate a value with a space.
  /^([^#]*?(?:\b|_)(?:auth_pass|password|stats\s+auth|secret|token|credentials|authorization|bearer|(?:api|access)[-_]?key)["']?\s+)(?![\s:=]).+/i,
  // Credentials in a curl configuration file, and in a URL.
  /^(\s*user\s*=\s*).+/,
  /(:\/\/)[^\s/@]+(?=@)/g,
  // A bootstrap token, and a long random string.
  /()\b[a-z0-9]{6}\.[a-z0-9]{16}\b/g,
  /(^|[\s"'=:])(?!\/(?:etc|var|run|usr)\/)(?=[\w+/]*[A-Z])(?=[\w+/]*[a-z])(?=[\w+/]*\d)[\w+/]{32}[\w+/.=-]*/g,
]

const secretBlockStart = new RegExp(String.raw`${secretName}["']?:\s*[|>][-+]?\s*$`, 'i')

/** A container's environment variable has its name and its value on separate lines. */
const secretEnvName = new RegExp(String.raw`\bname:\s*\S*${secretName}["']?\s*$`, 'i')

const measureIndent = (line: string): number => line.search(/\S|$/)

/** Splits a text into lines and redacts keys, tokens and passwords. The line count is preserved. */
export const hideSecrets = (text: string): string[] => {
  let inPem = false
  // Lines that are indented further than this continue a secret YAML value.
  let blockIndent = Number.POSITIVE_INFINITY

  return text.split('\n').map((line, i, lines) => {
    const indent = line.slice(0, measureIndent(line))

    inPem ||= line.includes('-----BEGIN ')
    if (inPem) {
      inPem = !line.includes('-----END ')
      return indent + secretPlaceholder
    }

    if (line.trim() === '') return line
    if (indent.length > blockIndent) return indent + secretPlaceholder

    blockIndent = secretBlockStart.test(line) ? indent.length : Number.POSITIVE_INFINITY

    const isSecretEnvValue = /^\s*value:/.test(line) && secretEnvName.test(lines[i - 1] ?? '')
    if (isSecretEnvValue) {
      blockIndent = indent.length
      return `${indent}value: ${secretPlaceholder}`
    }

    return secretPatterns.reduce(
      (result, pattern) => result.replace(pattern, `$1${secretPlaceholder}`),
      line,
    )
  })
}
