import { filterValue, hidden, isKnownWord, type PublicNames } from './tokens.js'

/** Longer texts are dumps of objects. The limit also bounds the work of the patterns below. */
const maxLength = 4000

/** Causes that are still named when they occur in hidden data. */
const knownCauses = [
  'address already in use',
  'bad certificate',
  'certificate has expired',
  'certificate signed by unknown authority',
  'connection refused',
  'connection reset',
  'database space exceeded',
  'deadline exceeded',
  'executable file not found',
  'i/o timeout',
  'input/output error',
  'network is unreachable',
  'no route to host',
  'no space left on device',
  'no such file or directory',
  'no such host',
  'out of memory',
  'permission denied',
  'read-only file system',
  'too many open files',
]

/** The ways in which a message embeds data. Without its closing character, data runs to the end. */
const dataForms = [
  /"(?:[^"\\]|\\.)*"?/,
  /(?<!\w)'(?:.*'|.*)/,
  /`[^`]*`?/,
  /\{(?:.*\}|.*)/,
  // Not an IPv6 address with a port, raft's last index or a log level.
  /\[(?![\da-f:]+\]:\d|(?:lastIndex\(\d+\)|info|notice|warn|warning|error|alert|emerg|fatal)\])(?:.*\]|.*)/,
  /(?<=\b(?:output|stdout|stderr|body|args|cmd|command|env|value)[:=] ?)\S.*/,
  /(?<=exited with \d{1,3}: ).+/,
  /\n.*/,
]

const embeddedData = new RegExp(`(${dataForms.map((form) => form.source).join('|')})`, 'is')

/** The only brackets that reach a token are those that `dataForms` exempts. */
const bracketedLabel = /^\[[a-z]+(?:\(\d+\))?\]$/i
const smallNumber = /^-?\d{1,3}(?:[./]\d{1,3})?$/
const numberLabel = /^(?:port|term|index|revision|line|goroutine|pid)$/i
const exitStatus = /^(?:code=(?:exited|killed|dumped)|status=\d{1,3}\/[A-Z]+)$/
const rejectedFlag = /(?:unknown flag|flag provided but not defined|flag needs an argument):$/
const flag = /^--?[a-z][a-z\d-]*$/i
const credentialLabel = /(?:password|passwd|passphrase|bearer|(?:token|secret|key):):?$/i

/**
 * Replaces data, and names the known causes in it. No character of the result comes from `data`.
 */
export const hideData = (data: string): string => {
  const lowerCase = data.toLowerCase()
  const causes = knownCauses.filter((cause) => lowerCase.includes(cause))

  return causes.length === 0 ? hidden : `(hidden: ${causes.join(', ')})`
}

const isKnownFlag = (token: string): boolean =>
  flag.test(token) && token.replace(/^-+/, '').split('-').every(isKnownWord)

const filterEmbedded = (data: string, names: PublicNames): string => {
  const [, quoted] = /^["'](\S+)["']$/.exec(data) ?? []
  if (quoted === undefined) return hideData(data)

  const value = isKnownFlag(quoted) ? quoted : filterValue(quoted, names)
  return value === undefined ? hidden : `"${value}"`
}

const filterToken = (
  token: string,
  preceding: string[],
  names: PublicNames,
): string | undefined => {
  const previous = preceding.at(-1) ?? ''
  if (flag.test(previous) || credentialLabel.test(previous)) return undefined

  if (/^[-=/%]?$/.test(token) || isKnownWord(token) || isKnownFlag(token)) return token
  if (smallNumber.test(token) || exitStatus.test(token) || bracketedLabel.test(token)) return token
  if (numberLabel.test(previous) && /^\d+$/.test(token)) return token
  if (flag.test(token) && rejectedFlag.test(preceding.join(' '))) return token

  // A counter as raft prints it, such as tocommit(12), and a server as haproxy names it.
  const [, word = '', server] = /^([a-z_-]+)(?:\(\d+|\/(.+))$/i.exec(token) ?? []
  if (isKnownWord(word) && (server === undefined || names.has(server))) return token

  return filterValue(token, names)
}

const filterProse = (prose: string, names: PublicNames): string => {
  const words = prose.split(/\s+/)

  const filtered = words.map((word, index) => {
    const [, opening = '', token = '', closing = ''] =
      /^(\(?)(.*?)([.,:;)!?]{0,3})$/.exec(word) ?? []
    if (token === '') return word

    const kept = filterToken(token, words.slice(Math.max(0, index - 5), index), names)
    return kept === undefined ? hidden : opening + kept + closing
  })

  return filtered.join(' ')
}

/**
 * Reduces a message or an error to one line of what is known to be safe: words that occur in the
 * components' own messages, small numbers, addresses, durations and `names`. Quoted strings, lists,
 * objects and the output of commands are hidden even if they consist of such words.
 *
 * A secret that has one of the safe forms, and stands unquoted in a sentence, is kept.
 */
export const filterText = (text: string, names: PublicNames = new Set()): string => {
  const isTooLong = text.length > maxLength
  const end = isTooLong ? Math.max(0, text.lastIndexOf(' ', maxLength)) : text.length

  // With a group in the pattern, split() puts the matches at the odd positions.
  const parts = text.slice(0, end).trim().split(embeddedData)
  const filtered = parts.map((part, index) =>
    index % 2 === 1 ? filterEmbedded(part, names) : filterProse(part, names),
  )
  if (isTooLong) filtered.push(` ${hideData(text.slice(end))}`)

  return filtered.join('').replace(/(?:\(hidden\) ?)+(?=\(hidden[:)])/g, '')
}
