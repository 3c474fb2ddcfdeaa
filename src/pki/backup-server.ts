import { readFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { parseIniSection } from '../base/ini.js'
import { inputLimits } from '../base/input-limits.js'
import { readTextFile } from '../base/text.js'
import { discardError } from '../base/trace.js'
import { getS3Server } from '../client/s3-access.js'
import { findBucketSettings } from '../config/backup.js'
import type { Cluster } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { backupServerPath } from '../render/backup.js'

const caPath = '/etc/quorate/backup-ca.crt'

/** Quotes a value for a curl configuration file. */
const quote = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`

/**
 * Renders the S3 endpoint and credentials that guest/services/backup-bucket.sh uses for scheduled
 * backups, from the local credentials file. The file is empty if the cluster does not use a bucket.
 * If the credentials cannot be read, no files are returned and the machines keep theirs.
 */
export const backupServerFiles = async ({ backup }: Cluster): Promise<ManagedFile[]> => {
  const toConfigFile = (content: string): ManagedFile => ({
    path: backupServerPath,
    content,
    mode: 0o600,
  })

  const credentialsFile = findBucketSettings(backup)?.credentialsFile
  if (credentialsFile === undefined) return [toConfigFile('')]

  try {
    const profile = parseIniSection(
      await readTextFile(credentialsFile, inputLimits.credentialBytes),
      'default',
    )
    const {
      aws_access_key_id: id,
      aws_secret_access_key: secret,
      aws_session_token: token,
      ca_bundle: bundle,
      https_proxy: proxy,
    } = profile

    if (!id || !secret) return []

    const { endpoint, region } = getS3Server(profile)
    const ca = bundle
      ? await readFile(resolve(dirname(credentialsFile), bundle), 'utf8')
      : undefined
    const settings = {
      user: `${id}:${secret}`,
      'aws-sigv4': `aws:amz:${region}:s3`,
      ...(token ? { header: `x-amz-security-token: ${token}` } : {}),
      ...(proxy ? { proxy } : {}),
      ...(ca === undefined ? {} : { cacert: caPath }),
    }

    const lines = Object.entries(settings).map(([name, value]) => `${name} = ${quote(value)}\n`)
    return [
      toConfigFile(`# ${endpoint}\n${lines.join('')}`),
      ...(ca === undefined ? [] : [{ path: caPath, content: ca, mode: 0o644 }]),
    ]
  } catch (error) {
    discardError(error)
    return []
  }
}
