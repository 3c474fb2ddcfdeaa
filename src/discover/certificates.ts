import { X509Certificate } from 'node:crypto'
import { pemBlocks } from '../base/pem.js'
import { discardError } from '../base/trace.js'
import type { DiscoveredCertificate } from '../model/survey.js'

const describe = (path: string, pem: string): DiscoveredCertificate[] => {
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
    // The program that uses a damaged file does not run, which is reported.
    discardError(error)
    return []
  }
}

/** All certificates of a text with CAs, otherwise the first. */
export const certificatesIn = (path: string, text: string): DiscoveredCertificate[] => {
  const all = pemBlocks(text, 'CERTIFICATE').flatMap((pem) => describe(path, pem))
  return all[0]?.isAuthority ? all : all.slice(0, 1)
}
