import { X509Certificate } from 'node:crypto'
import { splitPemBlocks } from '../base/pem.js'
import { discardError } from '../base/trace.js'
import type { DiscoveredCertificate } from '../model/discovery.js'

const parseCertificate = (path: string, pem: string): DiscoveredCertificate[] => {
  try {
    const { subject = '', validTo, ca, subjectAltName = '' } = new X509Certificate(pem)
    const names = [...subjectAltName.matchAll(/(?:DNS|IP Address):([^,]+)/g)].map(
      ([, name = '']) => name,
    )

    return [
      {
        path,
        pem,
        subject: /^CN=(.*)$/m.exec(subject)?.[1] ?? '',
        notAfterMs: Date.parse(validTo),
        isAuthority: ca,
        names,
      },
    ]
  } catch (error) {
    // Skip a damaged file: its component cannot run, and that is reported instead.
    discardError(error)
    return []
  }
}

/** Parses a PEM file: all certificates of a CA bundle, otherwise only the leaf certificate. */
export const parseDiscoveredCertificates = (
  path: string,
  text: string,
): DiscoveredCertificate[] => {
  const certificates = splitPemBlocks(text, 'CERTIFICATE').flatMap((pem) =>
    parseCertificate(path, pem),
  )
  return certificates[0]?.isAuthority ? certificates : certificates.slice(0, 1)
}
