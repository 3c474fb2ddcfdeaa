import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { MiddlewareHandler } from 'hono'
import { sha256 } from '../../base/sha256.js'

export const newSecret = (): string => randomBytes(16).toString('hex')

/** Compares in constant time. The digests have the same length, whatever was given. */
export const isSecret = (given: string, secret: string): boolean =>
  timingSafeEqual(Buffer.from(sha256(given)), Buffer.from(sha256(secret)))

/**
 * With any port, because an SSH tunnel can use another one. A foreign name that resolves to
 * 127.0.0.1 (DNS rebinding) does not match.
 */
const localHost = /^(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?$/

const nothingElse =
  "default-src 'none'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const pagePolicy = `${nothingElse}; script-src 'self'; style-src 'self'; connect-src 'self'`
/**
 * A report is a file from the disk. It runs no script, and does not share the origin of the
 * dashboard.
 */
export const reportPolicy = `${nothingElse}; style-src 'unsafe-inline'; sandbox`

const headers = {
  'Content-Security-Policy': pagePolicy,
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cache-Control': 'no-store',
}

/**
 * Accepts only GET, for a name of this computer, from no other site. Sets the headers that keep the
 * page and its address private.
 */
export const guards: MiddlewareHandler = async (c, next) => {
  for (const [name, value] of Object.entries(headers)) c.header(name, value)
  const { host = '', origin } = c.req.header()
  if (!localHost.test(host)) {
    return c.text(
      'Open the dashboard as 127.0.0.1 or localhost. From another computer, use an SSH tunnel.\n',
      403,
    )
  }

  if (origin !== undefined && origin !== `http://${host}`) {
    return c.text('Other sites cannot read the dashboard.\n', 403)
  }
  if (c.req.method !== 'GET') return c.text('The dashboard only reads.\n', 405, { Allow: 'GET' })

  return next()
}
