// Keeps passwords, tokens and keys out of doctor's output, which quotes configuration files.

import { redactedValue } from '../model/discovery.js'

const value = String.raw`("[^"\n]+"|'[^'\n]+'|[^\s"']\S*)`
const whitespace = String.raw`(?:[ \t]|\\\r?\n)+`

const secretName =
  '(?:pass(?:word|wd|phrase)?|pwd|secret|(?<!cluster[-_])token|certificate[-_]?key|key-data|(?:api|access|secret|private)[-_]?key)'

/** In each pattern, group 1 is the text before a secret, and group 2 is the secret. */
const patterns = [
  String.raw`(\bauth_pass${whitespace})("[^"\n]+"|[^\s}]+)`,
  String.raw`(\bstats${whitespace}auth${whitespace}[^\s:]{0,200}:)((?:\\ |\S)+)`,
  String.raw`(\buser${whitespace}\S{1,200}${whitespace}(?:groups${whitespace}\S{1,200}${whitespace})?(?:insecure-)?password${whitespace})${value}`,
  String.raw`((?<!proxy_|grpc_|fastcgi_|uwsgi_|by)${secretName}["']?[ \t]{0,20}[:=][ \t]{0,20})${value}`,
  `(--[a-z-]{0,40}${secretName}${whitespace})(?!-)${value}`,
  String.raw`(://[^\s:/@]{0,200}:)([^\s/]{1,200})(?=@)`,
  String.raw`(\b(?:Bearer|Basic)\\?[ \t]{1,20})([\w+/=.~-]{8,})`,
  String.raw`(\bX-[\w-]{0,40}(?:key|token|secret|auth):?\\?[ \t]{1,20})${value}`,
  String.raw`(\s(?:-u|--user)[ \t=]{0,20}["']?[^\s:]{1,200}:)([^\s"']+)`,
  String.raw`(\b(?:mysql\w{0,5}|sshpass)\b[^\n]{0,200}?\s-p ?|\bredis-cli\b[^\n]{0,200}?\s-a )([^\s"']+)`,
  // The parameters of Pacemaker's resources, such as the password of a fence device.
  String.raw`(\bname=["'][\w-]{0,40}(?:pass|pwd|secret|token|key|community)[\w-]{0,40}["'][^<>]{0,200}?\svalue=)("[^"]+"|'[^']+')`,
  String.raw`(\bvalue=)("[^"<]{1,200}"|'[^'<]{1,200}')(?=[^<>]{0,200}?\sname=["'][\w-]{0,40}(?:pass|pwd|secret|token|key|community))`,
  // A bootstrap token, a JSON web token, and a line of a key.
  String.raw`(^|[\s"'=])([a-z0-9]{6}\.[a-z0-9]{16}(?![\w.:-])|eyJ[\w-]{10,}\.[\w.-]+|(?!/)[a-z0-9+/]{60,}={0,2})`,
].map((source) => new RegExp(source, 'gi'))

const stripQuotes = (text: string): string => text.replace(/^["']|["',;]{1,2}$/g, '')

/**
 * A password that is an ordinary word also occurs in normal text, where redacting it would give it
 * away.
 */
const isOrdinaryWord = (text: string): boolean =>
  /^([A-Za-z][a-z]*|[A-Z]+|.{0,4}|[a-z]+(-[a-z]+)+)$/.test(text)

export interface Redaction {
  /** Redacts a configuration line: hides every value in a position where a secret belongs. */
  line(text: string): string
  /** Redacts a message: hides only values that are secrets in one of the files. */
  sentence(text: string): string
}

/** Collects the passwords, tokens and keys in these files, to redact any text that quotes them. */
export const createRedaction = (texts: readonly string[]): Redaction => {
  const secrets = new Set<string>()
  for (const text of texts) {
    for (const pattern of patterns) {
      for (const match of text.matchAll(pattern)) secrets.add(stripQuotes(match[2] ?? ''))
    }
  }

  secrets.delete('')
  const hideWord = (word: string, isQuoted: boolean): string =>
    secrets.has(word) && (isQuoted || !isOrdinaryWord(word)) ? redactedValue : word

  const hideKnownSecrets = (text: string): string =>
    text
      .replace(/"([^"]{1,200})"/g, (_, word: string) => `"${hideWord(word, true)}"`)
      .replace(/\S+/g, (word) => hideWord(word, false))
      .replace(/[^\s"'=:,;()]+/g, (word) =>
        word.endsWith('.') ? `${hideWord(word.slice(0, -1), false)}.` : hideWord(word, false),
      )

  const hide = (text: string, isSecret: (candidate: string) => boolean): string =>
    hideKnownSecrets(
      patterns.reduce(
        (redactedText, pattern) =>
          redactedText.replace(pattern, (match, prefix: string, candidate: string) =>
            isSecret(candidate) ? prefix + redactedValue : match,
          ),
        text,
      ),
    )

  return {
    line: (text) => hide(text, () => true),
    sentence: (text) =>
      hide(
        text,
        (candidate) =>
          secrets.has(stripQuotes(candidate)) ||
          secrets.has(stripQuotes(candidate.replace(/\.$/, ''))),
      ),
  }
}
