import { createSecureContext } from 'node:tls'
import { discardError } from '../base/trace.js'
import type { TlsIdentity } from '../client/transport.js'

/**
 * Credentials that are read again for each new connection, because certificates are renewed while a
 * lock is held. If the files cannot be read, or if certificate and key do not match, the previous
 * credentials stay in use. The first call throws what `read` throws.
 */
export const renewed = (read: () => TlsIdentity): (() => TlsIdentity) => {
  let last = read()
  return () => {
    try {
      const now = read()
      if (now.ca !== last.ca || now.cert !== last.cert || now.key !== last.key) {
        createSecureContext(now)
        last = now
      }
    } catch (error) {
      // The files are being renewed.
      discardError(error)
    }

    return last
  }
}

/** The same for a token in a file. It is read again for each request. */
export const renewedToken = (read: () => string | undefined): (() => string) => {
  let last = read() ?? ''
  return () => {
    try {
      last = read() ?? last
    } catch (error) {
      // The file is being renewed.
      discardError(error)
    }

    return last
  }
}
