import { existsSync, readFileSync } from 'node:fs'
import { rootCertificates } from 'node:tls'

/**
 * The certificate authorities for downloads: those of Node, and those of this computer, as for curl
 * and apt. A company's mirror or proxy often has its own. Node ignores NODE_EXTRA_CA_CERTS if a
 * request names CAs.
 */
export const trustedCAs = (env: NodeJS.ProcessEnv = process.env): string[] => {
  const files = [
    env.SSL_CERT_FILE || '/etc/ssl/certs/ca-certificates.crt',
    env.NODE_EXTRA_CA_CERTS ?? '',
  ].filter((path) => existsSync(path))

  return [...rootCertificates, ...files.map((path) => readFileSync(path, 'utf8'))]
}
