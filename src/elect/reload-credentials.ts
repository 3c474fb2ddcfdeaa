import { createSecureContext } from 'node:tls'
import { discardError } from '../base/trace.js'
import type { TlsIdentity } from '../client/transport.js'

/**
 * Returns a function that rereads the TLS credentials for each new connection, because certificates
 * can be renewed while a lock is held. If the files are unreadable, or the certificate and key do
 * not match, it keeps the previous credentials. Only the initial read can throw.
 */
export const createTlsReloader = (read: () => TlsIdentity): (() => TlsIdentity) => {
  let lastValid = read()
  return () => {
    try {
      const current = read()
      if (
        current.ca !== lastValid.ca ||
        current.cert !== lastValid.cert ||
        current.key !== lastValid.key
      ) {
        // Throws if the certificate and the key do not match.
        createSecureContext(current)
        lastValid = current
      }
    } catch (error) {
      // The files are being renewed.
      discardError(error)
    }

    return lastValid
  }
}

/** Returns a function that rereads a bearer token, and keeps the previous one if that fails. */
export const createTokenReloader = (read: () => string | undefined): (() => string) => {
  let lastValid = read() ?? ''
  return () => {
    try {
      lastValid = read() ?? lastValid
    } catch (error) {
      // The file is being renewed.
      discardError(error)
    }

    return lastValid
  }
}
