import { problemCodes } from '../../model/problem-codes.js'
import { hasOldCAs, renewCAs } from '../../pki/renew-authorities.js'
import type { KeyEdit } from './plan/round.js'

/** Reissues CAs that expire within `withinMs`, and tells the operator what to do afterwards. */
export const renewOldCAs =
  (withinMs: number): KeyEdit =>
  async (pki, emit) => {
    const names = await renewCAs(pki, withinMs, Date.now())
    if (names.length === 0) return

    const text = `the certificate authorities ${names.join(', ')} get new certificates with the same keys. What to do afterwards: quorate explain ${problemCodes['authority-expired']}`
    emit({ type: 'note', level: 'warning', text })
  }

/** Returns the key edit that renews the CAs in `pki`, or no edit if none expires soon. */
export const renewalIfDue = async (pki: string, withinMs: number): Promise<KeyEdit[]> =>
  (await hasOldCAs(pki, withinMs, Date.now())) ? [renewOldCAs(withinMs)] : []
