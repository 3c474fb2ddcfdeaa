// Passes the user's files (spec.controlPlane.files) to the control plane components. The content of
// a secret file is not in `cluster.localFiles`: it is read on demand, and a copy is stored with the
// cluster's keys.

import { mkdir, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { formatConfigPath } from '../config/finding.js'
import { listControlPlaneUserFiles, type UserFile } from '../config/flag-files.js'
import { problemError } from '../model/problem.js'
import { components, type Feature, type KeyStore, type PartFile, partPath } from './part.js'

export const secretCopyPath = (keysDir: string, name: string): string =>
  join(keysDir, 'files', name)

/**
 * Keeps a secret file with the keys of the cluster, for commands that run when the original is
 * gone.
 */
export const keepSecretFile = async (
  keysDir: string,
  name: string,
  content: string,
): Promise<void> => {
  const path = secretCopyPath(keysDir, name)
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await replaceFile(path, content)
}

const readSecretFile = async (
  { name, path, field }: UserFile,
  { dir, readOnly }: KeyStore,
): Promise<string | undefined> => {
  const storedCopy = await readFile(secretCopyPath(dir, name), 'utf8').catch(fallBackTo(undefined))
  const content = await readFile(path, 'utf8').catch((cause: unknown) => {
    if (storedCopy !== undefined || readOnly) {
      discardError(cause)
      return storedCopy
    }

    throw problemError(
      'secret-missing',
      { field: formatConfigPath(field), source: path, reason: describeError(cause) },
      { cause },
    )
  })

  if (!readOnly && content !== undefined && content !== storedCopy) {
    await keepSecretFile(dir, name, content)
  }
  return content
}

/** The files of `controlPlane.files`, and their flags. */
export const userFiles: Feature = (cluster) => {
  const toPartFile = (file: UserFile): PartFile => {
    const content = cluster.localFiles?.[file.path]
    return content === undefined
      ? { name: file.name, secret: (keys) => readSecretFile(file, keys) }
      : { name: file.name, content }
  }

  const parts = components.map((component) => {
    const files = listControlPlaneUserFiles(cluster).filter((file) => file.component === component)
    const flags = Object.fromEntries(
      files.flatMap(({ flag, name }) => (flag ? [[flag, partPath(name)]] : [])),
    )

    return [component, { flags, files: files.map(toPartFile) }]
  })

  return Object.fromEntries(parts)
}

/**
 * Default audit log flags, because an audit policy has no effect without a log or a webhook. The
 * log takes at most 1.1 GB. A hosted pod has no persistent disk, so it logs to stdout.
 */
export const userAuditLog: Feature = ({ controlPlane, extraArgs }, machine) => {
  const flags = { ...controlPlane?.files?.apiServer, ...extraArgs?.apiServer }
  const hasPolicy = controlPlane?.files?.apiServer?.['audit-policy-file']
  const usesOnlyWebhook = flags['audit-webhook-config-file'] && !('audit-log-path' in flags)
  if (!hasPolicy || usesOnlyWebhook) return {}

  const logFileFlags = {
    'audit-log-path': '/var/log/kubernetes/audit/audit.log',
    'audit-log-maxsize': '100',
    'audit-log-maxbackup': '10',
  }

  return { apiServer: { flags: machine ? logFileFlags : { 'audit-log-path': '-' } } }
}
