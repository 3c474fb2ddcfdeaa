import { connectTcp } from '../base/connect-tcp.js'
import type { Dial } from '../client/transport.js'

/**
 * Opens a TCP connection from this machine. The timeout includes the DNS lookup. Rejects with the
 * socket's error.
 */
export const dialTcp: Dial = connectTcp
