import type { Rule } from '../analyzer.js'
import type { Mistake } from '../finding.js'

export const formatProxyTimeout = (ms: number): string => {
  if (ms < 1000) return `${ms} ms`
  return ms > 60_000 && ms % 60_000 === 0
    ? `${ms / 60_000} minutes`
    : `${Math.round(ms / 100) / 10} s`
}

/**
 * The HTTP/2 ping of client-go, unless its environment changes it (k8s.io/apimachinery,
 * net/http.go).
 */
export const clientPing = { readIdleMs: 30_000, pingMs: 15_000 }

/** The API server ends a watch after at most twice its --min-request-timeout of 30 minutes. */
export const longestWatchMs = 3_600_000

/**
 * From this connect timeout on, a client gives up before the proxy tries another server: client-go
 * waits 30 s for a connection.
 */
export const longConnectMs = 30_000

/**
 * The idle timeout rules shared by haproxy and nginx. Each proxy adds its own position and
 * correction.
 */
export const idleRules: readonly (Omit<Rule, 'check'> & {
  evaluate(idleMs: number): Pick<Mistake, 'consequence' | 'harm'> | undefined
})[] = [
  {
    id: 'idle-tiny',
    title: 'The proxy closes quiet connections within 30 s',
    explanation:
      'Watches, `kubectl logs -f` and `kubectl exec` can be quiet for a long time. Go clients send a ping after 30 s of silence, so a ' +
      'shorter idle timeout closes their connections during normal use. Use an hour or more.',
    evaluate: (idleMs) =>
      idleMs < clientPing.readIdleMs
        ? {
            consequence: `Watches, kubectl logs -f and kubectl exec are cut after ${formatProxyTimeout(idleMs)} without data.`,
            harm: 'cuts-normal-use',
          }
        : undefined,
  },
  {
    id: 'idle-short',
    title: 'The proxy closes quiet connections within an hour',
    explanation:
      'A watch lasts up to an hour. Go clients keep a quiet connection open with a ping every 30 s, but clients in other languages and ' +
      'clients that use HTTP/1.1 do not. Use an hour or more.',
    evaluate: (idleMs) =>
      idleMs >= clientPing.readIdleMs && idleMs < longestWatchMs
        ? {
            consequence: `Watches and log streams of clients that send no pings are cut after ${formatProxyTimeout(idleMs)} without data.`,
          }
        : undefined,
  },
]
