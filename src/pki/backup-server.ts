import { readFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { sectionIn } from '../base/ini.js'
import { discardError } from '../base/trace.js'
import { serverIn } from '../client/s3-access.js'
import type { Cluster } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { backupServerPath } from '../render/backup.js'

const caPath = '/etc/quorate/backup-ca.crt'

/** A value in a configuration file of curl. */
const quoted = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`

/**
 * Address and credentials of the server for scheduled backups in a bucket, from this computer, for
 * guest/services/backup-bucket.sh. Empty if the cluster does not use a bucket. If the credentials
 * cannot be read here, the machines keep the ones that they have.
 */
export const backupServerFiles = async ({ backup }: Cluster): Promise<ManagedFile[]> => {
  const fileOf = (content: string): ManagedFile => ({
    path: backupServerPath,
    content,
    mode: 0o600,
  })

  const source = backup?.folder.startsWith('s3://') ? backup.credentialsFile : undefined
  if (source === undefined) return [fileOf('')]

  try {
    const values = sectionIn(await readFile(source, 'utf8'), 'default')
    const {
      aws_access_key_id: id,
      aws_secret_access_key: secret,
      aws_session_token: token,
      ca_bundle: bundle,
      https_proxy: proxy,
    } = values

    if (!id || !secret) return []

    const { endpoint, region } = serverIn(values)
    const ca = bundle ? await readFile(resolve(dirname(source), bundle), 'utf8') : undefined
    const settings = {
      user: `${id}:${secret}`,
      'aws-sigv4': `aws:amz:${region}:s3`,
      ...(token ? { header: `x-amz-security-token: ${token}` } : {}),
      ...(proxy ? { proxy } : {}),
      ...(ca === undefined ? {} : { cacert: caPath }),
    }

    const lines = Object.entries(settings).map(([name, value]) => `${name} = ${quoted(value)}\n`)
    return [
      fileOf(`# ${endpoint}\n${lines.join('')}`),
      ...(ca === undefined ? [] : [{ path: caPath, content: ca, mode: 0o644 }]),
    ]
  } catch (error) {
    discardError(error)
    return []
  }
}
