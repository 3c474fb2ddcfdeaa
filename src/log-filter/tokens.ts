import { isIP } from 'node:net'
import { messageWords } from './words.js'

export const hidden = '(hidden)'

/** Names that the caller knows to be public, such as those of the machines. */
export type PublicNames = ReadonlySet<string>

/** Words that components take from tables, so that no message has them. */
const statusWords = `
  x509 ipv4 ipv6 http2 layer4 layer6 layer7 sigsegv sigterm sigkill sigabrt oom-kill exit-code deadlineexceeded notfound
  crashloopbackoff imagepullbackoff errimagepull oomkilled runcontainererror createcontainerconfigerror networkpluginnotready
  l4con l4tout l6con l6rsp l6tout l7sts l7tout /readyz /livez /healthz
  pki wal snap db lib sbin crt yaml toml conf cfg sock readyz livez healthz ts msg err addr stacktrace caller logger tocommit`

let vocabulary: Set<string> | undefined

export const isKnownWord = (word: string): boolean => {
  vocabulary ??= new Set(`${messageWords} ${statusWords}`.trim().split(/\s+/))
  return vocabulary.has(word.toLowerCase())
}

const component =
  /^(?:etcd|kubelet|containerd|coredns|haproxy|nginx|keepalived|corosync|pacemaker|kube-(?:apiserver|controller-manager|scheduler|proxy|system))(?:\.service)?$/

const quantity =
  /^(?:(?:\d{1,4}(?:\.\d+)?(?:ns|µs|ms|s|m|h)){1,3}|\d{1,4}(?:\.\d+)?(?:%|[KMGT]i?B|[KMGT]i))$/

const version = /^v?\d{1,2}\.\d{1,2}(?:\.\d{1,3})?$/

const timestamp =
  /^(?:\d{4}[-/]\d\d[-/]\d\d|(?:\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:?\d\d)?)$/

const problemCode = /^Q\d{4}$/

/** Durations, sizes and percentages. */
export const isQuantity = (token: string): boolean => quantity.test(token)

const isAddress = (token: string, names: PublicNames): boolean => {
  const host = token.replace(/[:/]\d{1,5}$/, '').replace(/^\[(.*)\]$/, '$1')
  return isIP(token) !== 0 || isIP(host) !== 0 || host === 'localhost' || names.has(host)
}

/** Keeps the scheme, host and port. The user, the path and the query can all be credentials. */
export const filterUrl = (text: string): string | undefined => {
  const [, scheme, rest = ''] = /^(https?|oci|s3|tcp):\/\/(\S+)$/.exec(text) ?? []
  if (scheme === undefined) return undefined

  // After an unescaped character in a password, nothing tells where the host begins.
  const [, host, path] =
    /^(?:[^/?#]*@)?((?:[\w.-]+|\[[\da-f:]+\])(?::\d{1,5})?)([/?#][^@]*)?$/.exec(rest) ?? []
  if (host === undefined) return `${scheme}://${hidden}`

  return path === undefined ? `${scheme}://${host}` : `${scheme}://${host}/${hidden}`
}

const filterSystemPath = (token: string): string | undefined => {
  const [, top, rest = ''] = /^\/(etc|var|run|usr|opt|proc|sys|dev)\/([\w./-]+)$/.exec(token) ?? []
  if (top === undefined) return undefined

  const segments = rest
    .split('/')
    .map((segment) => (segment.split('.').every(isKnownWord) ? segment : hidden))
  return `/${top}/${segments.join('/')}`
}

/** What may be shown of a token that is not a word, or undefined if it has no known form. */
export const filterValue = (token: string, names: PublicNames): string | undefined => {
  if ([component, quantity, version, timestamp, problemCode].some((form) => form.test(token))) {
    return token
  }
  if (token.split('->').every((side) => isAddress(side, names))) return token

  return filterUrl(token) ?? filterSystemPath(token)
}
