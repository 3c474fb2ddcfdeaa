// Checks that the local files named in a cluster file are readable and have the expected format.

import { accessSync, constants, existsSync, readFileSync, statSync } from 'node:fs'
import { describeError } from '../../base/describe-error.js'
import { parseIniSection } from '../../base/ini.js'
import { inputLimits } from '../../base/input-limits.js'
import { formatMebibytes } from '../../base/quantity.js'
import { readTextFileSync } from '../../base/text.js'
import { findBucketSettings } from '../backup.js'
import type { FieldPath, Finding } from '../finding.js'
import { errorAt, formatConfigPath, warningAt } from '../finding.js'
import { parseManifestObjects } from '../manifest.js'
import { machinePath, type Rule } from './rule.js'

/** Why a file cannot be used; undefined if it can. */
export const explainUnreadableFile = (path: string): string | undefined => {
  try {
    if (!statSync(path).isFile()) return 'it is not a file'
    accessSync(path, constants.R_OK)
    return undefined
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return 'the file does not exist'
    return code === 'EACCES' ? 'permission denied' : message
  }
}

const validateFile = (
  field: FieldPath,
  path: string,
  { pem, report = errorAt }: { pem?: RegExp; report?: typeof errorAt } = {},
): Finding[] => {
  const reason =
    explainUnreadableFile(path) ??
    (pem && !pem.test(readFileSync(path, 'latin1')) ? 'it is not in PEM format' : undefined)
  return reason
    ? [
        report('unreadable-referenced-file', field, {
          field: formatConfigPath(field),
          path,
          reason,
        }),
      ]
    : []
}

/** The files that settings refer to must be readable. */
export const settingFiles: Rule = ({ files }) =>
  files.flatMap(({ field, path, holds }) => {
    if (holds === 'unchecked' || (holds === 'files' && existsSync(`${path}/.`))) return []
    return validateFile(field, path, { report: holds === 'password' ? warningAt : errorAt })
  })

export const etcdFiles: Rule = ({ cluster }) => {
  const { external } = cluster.etcd
  if (!external) return []

  const etcdPath = (field: string): FieldPath => ['spec', 'etcd', 'external', field]
  return [
    ...validateFile(etcdPath('caFile'), external.caFile, { pem: /-----BEGIN CERTIFICATE-----/ }),
    ...validateFile(etcdPath('certFile'), external.certFile, {
      pem: /-----BEGIN CERTIFICATE-----/,
    }),
    ...validateFile(etcdPath('keyFile'), external.keyFile, {
      pem: /-----BEGIN [A-Z ]*PRIVATE KEY-----/,
    }),
  ]
}

/** Scheduled backups need control plane machines and an etcd cluster that quorate manages. */
export const backupPossible: Rule = ({ cluster: { backup, hosted, etcd } }) => {
  if (!backup) return []
  if (!hosted && !etcd.external) return []

  const reason = hosted ? 'its control plane runs in another cluster' : 'its etcd is your own'
  return [{ ...errorAt('backup-not-possible', ['spec', 'backup'], { reason }), atKey: true }]
}

/**
 * Checks the credentials for backups in a bucket. Only warnings if the file cannot be used: the
 * machines keep the credentials that they have, so that operators without the file can change the
 * cluster too.
 */
export const backupCredentials: Rule = ({ cluster }) => {
  const backup = findBucketSettings(cluster.backup)
  if (!backup) return []

  const field: FieldPath = ['spec', 'backup', 'credentialsFile']
  const name = formatConfigPath(field)
  const { credentialsFile: path } = backup
  if (path === undefined) {
    return [
      errorAt('missing-field', field, {
        field: name,
        about: 'the file with the credentials for s3://',
      }),
    ]
  }

  const reason = explainUnreadableFile(path) ?? validateCredentialsFile(path)
  return reason
    ? [warningAt('unreadable-referenced-file', field, { field: name, path, reason })]
    : []
}

const validateCredentialsFile = (path: string): string | undefined => {
  if (statSync(path).mode & 0o077) return 'other users can read it; run chmod 600'

  if (statSync(path).size > inputLimits.credentialBytes) return 'it is too large for credentials'

  const { aws_access_key_id: id, aws_secret_access_key: secret } = parseIniSection(
    readTextFileSync(path, inputLimits.credentialBytes),
    'default',
  )

  return id && secret
    ? undefined
    : 'the section [default] has no aws_access_key_id and aws_secret_access_key'
}

/**
 * Rejects a URL or a directory, which kubectl would accept. The loader has already resolved a URL
 * as if it were a relative path.
 */
export const validateManifestFile = (field: FieldPath, path: string): Finding[] => {
  const reportWrongType = (actual: string, about: string): Finding[] => [
    errorAt('wrong-type', field, {
      field: formatConfigPath(field),
      expected: 'the path of a YAML or JSON file with objects',
      found: actual,
      about,
      hint: about,
    }),
  ]

  if (/\/(https?|oci):\//.test(path)) return reportWrongType('a URL', 'download it first')
  if (existsSync(`${path}/.`)) {
    return reportWrongType('a directory', 'name its files, or save the output of kubectl kustomize')
  }
  if (explainUnreadableFile(path)) return validateFile(field, path)

  const { manifestBytes } = inputLimits
  if (statSync(path).size > manifestBytes) {
    return reportWrongType(`a file of more than ${formatMebibytes(manifestBytes)}`, 'split it')
  }

  return readTextFileSync(path, manifestBytes).trim() === ''
    ? reportWrongType('an empty file', 'fill this one, or remove the entry')
    : []
}

export const networkManifest: Rule = ({ cluster: { network } }) => {
  if (network.plugin.kind !== 'manifest') return []

  const { path, text } = network.plugin
  const field: FieldPath = ['spec', 'network', 'plugin', 'manifest']
  const fileFindings = validateManifestFile(field, path)
  if (fileFindings.length > 0) return fileFindings

  try {
    parseManifestObjects(text)
    return []
  } catch (error) {
    return [
      errorAt('unreadable-referenced-file', field, {
        field: formatConfigPath(field),
        path,
        reason: describeError(error),
      }),
    ]
  }
}

/**
 * Checks SSH keys and known hosts, common and per machine. Only warnings: an agent may have the
 * private key of a public key on this computer, and the first login may create the file of known
 * hosts.
 */
export const sshFiles: Rule = ({ cluster, wire }) =>
  (['identityFile', 'knownHostsFile'] as const).flatMap((name) => {
    // The absolute path of the common value, taken from a machine without its own value.
    const sharedPath = cluster.machines.find(
      (_, i) => wire.spec.machines[i]?.ssh?.[name] === undefined,
    )?.ssh?.[name]
    const fields: [FieldPath, string | undefined][] = [
      [['spec', 'ssh', name], wire.spec.ssh?.[name] === undefined ? undefined : sharedPath],
      ...cluster.machines.map((machine, i): [FieldPath, string | undefined] => [
        machinePath(i, 'ssh', name),
        wire.spec.machines[i]?.ssh?.[name] === undefined ? undefined : machine.ssh?.[name],
      ]),
    ]

    return fields.flatMap(([field, path]): Finding[] => {
      const reason = path === undefined ? undefined : explainUnreadableFile(path)
      return reason && path
        ? [
            warningAt('unreadable-referenced-file', field, {
              field: formatConfigPath(field),
              path,
              reason,
            }),
          ]
        : []
    })
  })
