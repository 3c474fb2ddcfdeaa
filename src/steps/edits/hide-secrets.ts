export const hidden = '(hidden)'

/** The end of the name of a field, flag or variable whose value is secret. */
const secretName = `(?:pass(?:word|wd|phrase)?|pwd|secret|tokens?|credentials?|authorization|auth|(?:api|access|secret|private|secret_access|client|certificate|encryption|account)[-_]?key|[-_]key|key-data|-data|dockerconfigjson)`

/** Each pattern captures the text before a secret, and matches to the end of the secret. */
const secrets: readonly RegExp[] = [
  // name: value, name = value and --name=value. A path and a switch are no secrets.
  new RegExp(
    String.raw`(${secretName}["']?\s*[:=]\s*)(?!\s|["']?(?:true|false)["']?\s*$|["']?/(?:etc|var|run|usr)/|[|>][-+]?\s*$).+`,
    'i',
  ),
  // keepalived, haproxy, nginx and CoreDNS separate a value with a space.
  /^([^#]*?(?:\b|_)(?:auth_pass|password|stats\s+auth|secret|token|credentials|authorization|bearer|(?:api|access)[-_]?key)["']?\s+)(?![\s:=]).+/i,
  // The credentials in a configuration file of curl, and in a URL.
  /^(\s*user\s*=\s*).+/,
  /(:\/\/)[^\s/@]+(?=@)/g,
  // A bootstrap token, and a long random word.
  /()\b[a-z0-9]{6}\.[a-z0-9]{16}\b/g,
  /(^|[\s"'=:])(?!\/(?:etc|var|run|usr)\/)(?=[\w+/]*[A-Z])(?=[\w+/]*[a-z])(?=[\w+/]*\d)[\w+/]{32}[\w+/.=-]*/g,
]

const opensBlock = new RegExp(String.raw`${secretName}["']?:\s*[|>][-+]?\s*$`, 'i')
/** The variable of a container has its name and its value on separate lines. */
const namesVariable = new RegExp(String.raw`\bname:\s*\S*${secretName}["']?\s*$`, 'i')

const indentOf = (line: string): number => line.search(/\S|$/)

/** The lines of a text without keys, tokens and passwords. Their number stays the same. */
export const hideSecrets = (text: string): string[] => {
  let inPem = false
  let blockIndent = Number.POSITIVE_INFINITY
  return text.split('\n').map((line, i, lines) => {
    const indent = line.slice(0, indentOf(line))
    inPem ||= line.includes('-----BEGIN ')
    if (inPem) {
      inPem = !line.includes('-----END ')
      return indent + hidden
    }

    if (line.trim() === '') return line
    if (indent.length > blockIndent) return indent + hidden

    blockIndent = opensBlock.test(line) ? indent.length : Number.POSITIVE_INFINITY
    if (/^\s*value:/.test(line) && namesVariable.test(lines[i - 1] ?? '')) {
      blockIndent = indent.length
      return `${indent}value: ${hidden}`
    }

    return secrets.reduce((shown, secret) => shown.replace(secret, `$1${hidden}`), line)
  })
}
