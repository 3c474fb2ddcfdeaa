import { readFile } from 'node:fs/promises'
import { describeError } from '../base/describe-error.js'
import type { ExternalEtcd } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import type { TlsMaterial } from './pki.js'

/**
 * The credentials for the user's own etcd, from this computer. Throws
 * external-etcd-credentials-unreadable.
 */
export const userEtcdTls = async ({
  caFile,
  certFile,
  keyFile,
}: ExternalEtcd): Promise<TlsMaterial> => {
  const read = (path: string): Promise<string> =>
    readFile(path, 'utf8').catch((cause: unknown) => {
      throw problemError(
        'external-etcd-credentials-unreadable',
        { path, reason: describeError(cause) },
        { cause },
      )
    })

  const [ca, cert, key] = await Promise.all([read(caFile), read(certFile), read(keyFile)])
  return { ca, cert, key }
}
