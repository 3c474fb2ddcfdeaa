import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { parse } from 'yaml'
import { splitPemBlocks } from '../../../src/base/pem.js'
import type { Cluster, MachineSpec } from '../../../src/model/cluster.js'
import type { Pki } from '../../../src/pki/pki.js'

const run = promisify(execFile)

export const issueMachineFiles = async (
  pki: Pki,
  cluster: Cluster,
  machine: MachineSpec,
): Promise<Map<string, string>> =>
  new Map((await pki.filesFor(cluster, machine)).map((file) => [file.path, String(file.content)]))

export const getIssuedCertificate = (files: Map<string, string>, path: string): X509Certificate => {
  const text = files.get(path)
  if (text === undefined) throw new Error(`no ${path} among ${[...files.keys()].join(' ')}`)
  return new X509Certificate(text)
}

export const inspectIssuedKubeconfig = (
  text: string | undefined,
): { certificate: X509Certificate; server: string; user: string } => {
  const config = parse(text ?? '') as {
    clusters: { cluster: { server: string } }[]
    users: { name: string; user: { 'client-certificate-data': string } }[]
  }
  const user = config.users[0]

  return {
    certificate: new X509Certificate(
      Buffer.from(user?.user['client-certificate-data'] ?? '', 'base64'),
    ),
    server: config.clusters[0]?.cluster.server ?? '',
    user: user?.name ?? '',
  }
}

/**
 * Whether a client with these trusted CAs accepts a certificate, together with the ones that are
 * sent with it. Writes files to `directory`.
 */
export const verifyWithOpenssl = async (
  directory: string,
  trusted: string | undefined,
  presented: string | undefined,
): Promise<boolean> => {
  const [ca, leaf, chain] = ['ca', 'leaf', 'chain'].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ]

  const [first = '', ...intermediates] = splitPemBlocks(presented ?? '')
  await Promise.all([
    writeFile(ca, trusted ?? ''),
    writeFile(leaf, first),
    writeFile(chain, intermediates.join('')),
  ])

  const untrusted = intermediates.length > 0 ? ['-untrusted', chain] : []
  return run('openssl', ['verify', '-x509_strict', '-CAfile', ca, ...untrusted, leaf]).then(
    () => true,
    () => false,
  )
}
