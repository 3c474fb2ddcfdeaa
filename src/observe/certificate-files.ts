import { X509Certificate } from 'node:crypto'
import { splitPemBlocks } from '../base/pem.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { CertificateFileFacts } from './live.js'

/** A file with a certificate on a machine. */
export interface CertificateFile {
  path: string
  /** The first certificate in the file. The others are CA certificates. */
  pem: string
}

/** Reads the certificates that the components on a machine use. */
export const readCertificateFiles = async (
  machine: Machine,
  { deadlineMs = 20_000, signal }: { deadlineMs?: number; signal?: AbortSignal } = {},
): Promise<CertificateFile[]> => {
  const options = { timeoutMs: deadlineMs, ...(signal ? { signal } : {}) }
  const { stdout } = await machine.sh(guestScript('observe/certificates.sh'), options)
  return parseCertificates(stdout)
}

/** Reads the versions of admin.conf that containers, such as kube-vip, have mounted. */
export const readMountedCertificates = async (machine: Machine): Promise<CertificateFile[]> => {
  const script = guestScript('observe/mounted-admin-conf.sh')
  const { stdout } = await machine.sh(script, { timeoutMs: 60_000 })
  return parseCertificates(stdout)
}

const parseCertificates = (output: string): CertificateFile[] =>
  output
    .split(/^file /m)
    .slice(1)
    .flatMap((section) => {
      const [path = ''] = section.split('\n')
      const text = section.replace(/^data (.*)$/gm, (_, base64: string) =>
        Buffer.from(base64, 'base64').toString(),
      )
      const [pem] = splitPemBlocks(text)
      return pem === undefined ? [] : [{ path, pem }]
    })

/** Reads the expiry time of each certificate file on a machine. */
export const observeCertificateFiles = async (
  machine: Machine,
  call: { deadlineMs: number; signal?: AbortSignal },
): Promise<CertificateFileFacts[]> =>
  (await readCertificateFiles(machine, call)).map(({ path, pem }) => {
    const { validTo, ca } = new X509Certificate(pem)
    return { machine: machine.name, path, notAfterMs: Date.parse(validTo), isAuthority: ca }
  })
