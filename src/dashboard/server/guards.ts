// Access control for the dashboard: the URL secret, Host and Origin checks, and security headers.

import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { MiddlewareHandler } from 'hono'
import { sha256 } from '../../base/sha256.js'

export const generateUrlSecret = (): string => randomBytes(16).toString('hex')

/** Compares in constant time. Hashing first gives both sides the same length. */
export const matchesSecret = (candidate: string, secret: string): boolean =>
  timingSafeEqual(Buffer.from(sha256(candidate)), Buffer.from(sha256(secret)))

/**
 * Any port is allowed, because an SSH tunnel may use a different one. Other names that resolve to
 * 127.0.0.1 (DNS rebinding) do not match.
 */
const localHostPattern = /^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/

const basePolicy =
  "default-src 'none'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const pagePolicy = `${basePolicy}; script-src 'self'; style-src 'self'; connect-src 'self'`

/**
 * Drill reports are HTML files read from disk, so they are sandboxed: no scripts, and no access to
 * the dashboard's origin.
 */
export const reportPolicy = `${basePolicy}; style-src 'unsafe-inline'; sandbox`

const headers = {
  'Content-Security-Policy': pagePolicy,
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cache-Control': 'no-store',
}

/**
 * Accepts only same-origin GET requests with a loopback Host header. Sets the headers that keep the
 * page and its URL private.
 */
export const guards: MiddlewareHandler = async (context, next) => {
  for (const [name, value] of Object.entries(headers)) context.header(name, value)

  const { host = '', origin } = context.req.header()
  if (!localHostPattern.test(host)) {
    return context.text(
      'Open the dashboard as 127.0.0.1 or localhost. From another computer, use an SSH tunnel.\n',
      403,
    )
  }

  if (origin !== undefined && origin !== `http://${host}`) {
    return context.text('Other sites cannot read the dashboard.\n', 403)
  }
  if (context.req.method !== 'GET') {
    return context.text('The dashboard only reads.\n', 405, { Allow: 'GET' })
  }

  return next()
}
