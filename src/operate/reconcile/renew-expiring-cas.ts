import { problemCodes } from '../../model/problem-codes.js'
import { hasExpiringCAs, renewCAs } from '../../pki/renew-cas.js'
import type { KeyEdit } from './plan/round.js'

/** Reissues CAs that expire within `withinMs`, and tells the operator what to do afterwards. */
export const renewExpiringCAs =
  (withinMs: number): KeyEdit =>
  async (pki, emit) => {
    const names = await renewCAs(pki, withinMs, Date.now())
    if (names.length === 0) return

    const text = `the certificate authorities ${names.join(', ')} get new certificates with the same keys. What to do afterwards: quorate explain ${problemCodes['authority-expired']}`
    emit({ type: 'note', level: 'warning', text })
  }

/** Returns the key edit that renews the CAs in `pki`, or no edit if none expires soon. */
export const planCARenewal = async (pki: string, withinMs: number): Promise<KeyEdit[]> =>
  (await hasExpiringCAs(pki, withinMs, Date.now())) ? [renewExpiringCAs(withinMs)] : []
