// Turns skopeo's errors into short messages with a hint, and classifies why a pull failed.

import { describeError } from '../base/describe-error.js'
import { PlatformMismatchError } from './manifest.js'

/**
 * `missing` and `refused` are definite responses, which a cached image must not hide. `failed`
 * means that there was no usable response.
 */
export type PullFailure = 'missing' | 'refused' | 'failed'

/** The message is one sentence for the events of a pod. */
export class PullError extends Error {
  constructor(
    readonly kind: PullFailure,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options)
  }
}

export const asPullError = (error: unknown): PullError => {
  if (error instanceof PullError) return error

  const kind = error instanceof PlatformMismatchError ? 'refused' : 'failed'
  return new PullError(kind, describeError(error), { cause: error })
}

/** What skopeo reports, and what it means. The first match counts. */
const knownCauses: readonly (readonly [RegExp, PullFailure, string])[] = [
  [
    /skopeo.{0,3}: No such file/,
    'failed',
    'skopeo is not installed on the computer that runs quorate: apt-get install skopeo',
  ],
  [
    /no space left on device|disk quota exceeded/i,
    'failed',
    'the disk of the computer that runs quorate is full: see quorate image prune',
  ],
  [/proxyconnect.*: ([^:]+)$/, 'failed', 'the proxy in HTTPS_PROXY is unreachable: $1'],
  [/Proxy Authentication Required/i, 'failed', 'the proxy in HTTPS_PROXY requires a login'],
  [
    /unknown authority/,
    'failed',
    'the certificate of {registry} has an unknown authority: add it as /etc/docker/certs.d/{registry}/ca.crt',
  ],
  [/x509: (.*)$/, 'failed', 'the certificate of {registry} is not valid: $1'],
  [
    /HTTP response to HTTPS client/,
    'failed',
    '{registry} does not use TLS: mark it as insecure in /etc/containers/registries.conf',
  ],
  [
    /lookup .*(no such host|server misbehaving|refused|timeout|unreachable|failure)/,
    'failed',
    'the name {registry} cannot be resolved: check DNS or set HTTPS_PROXY',
  ],
  [
    /(connection refused|no route to host|network is unreachable|i\/o timeout|handshake timeout)/,
    'failed',
    '{registry} is unreachable: $1',
  ],
  [
    /toomanyrequests|too many requests/i,
    'failed',
    '{registry} limits the number of pulls: wait, or run docker login {registry}',
  ],
  [
    /manifest unknown|name unknown|StatusCode: 404|404 \(?Not Found/i,
    'missing',
    '{registry} has no such image',
  ],
  [
    /unauthorized|authentication required|invalid username|access to the resource is denied|denied: /i,
    'refused',
    '{registry} denies access: check the name of the image, or run docker login {registry} on the computer that runs quorate',
  ],
  [/Source image rejected: (.*)$/, 'refused', '/etc/containers/policy.json rejects the image: $1'],
  [
    /Digest did not match|does not match expected/i,
    'failed',
    '{registry} sent content that does not match its digest',
  ],
]

/** Converts the last line that skopeo printed. */
export const parsePullError = (line: string, registry: string): PullError => {
  const output = (/msg="(.*)"\s*$/.exec(line)?.[1] ?? line)
    .replaceAll('\\"', '"')
    .replaceAll('\\n', ' ')
    .trim()

  for (const [pattern, kind, template] of knownCauses) {
    const match = pattern.exec(output)
    if (match) {
      return new PullError(
        kind,
        template.replaceAll('{registry}', registry).replace('$1', () => match[1] ?? ''),
        { cause: output },
      )
    }
  }

  return new PullError('failed', `pulling from ${registry} failed: ${output.slice(-300)}`, {
    cause: output,
  })
}
