import { existsSync, readFileSync } from 'node:fs'
import { rootCertificates } from 'node:tls'

/**
 * The CAs to trust for downloads: Node's and the system's, as curl and apt do. A company's mirror
 * or proxy often has its own CA. NODE_EXTRA_CA_CERTS is read here because Node ignores it when a
 * request specifies CAs.
 */
export const trustedCAs = (env: NodeJS.ProcessEnv = process.env): string[] => {
  const files = [
    env.SSL_CERT_FILE || '/etc/ssl/certs/ca-certificates.crt',
    env.NODE_EXTRA_CA_CERTS ?? '',
  ].filter((path) => existsSync(path))

  return [...rootCertificates, ...files.map((path) => readFileSync(path, 'utf8'))]
}
