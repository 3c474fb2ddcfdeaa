// Validates the flags of `quorate elect`, and creates the etcd or Kubernetes lock from them.

import { randomUUID } from 'node:crypto'
import { accessSync, constants, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { discardError } from '../base/trace.js'
import type { TlsIdentity } from '../client/transport.js'
import { problemError } from '../model/problem.js'
import { dialTcp } from './dial.js'
import { EtcdLock } from './etcd-lock.js'
import {
  type KubernetesAccess,
  parseStoreUrl,
  readCredentialFile,
  readInClusterAccess,
  readKubeconfig,
} from './kubeconfig.js'
import { KubernetesLock } from './kubernetes-lock.js'
import type { ElectionCandidate, Lock } from './lock.js'
import { createTlsReloader, createTokenReloader } from './reload-credentials.js'

/** Where the lock is stored, as given by the command-line flags. */
export interface LockLocation {
  name: string
  /** URLs, comma-separated. */
  etcd?: string
  cacert?: string
  cert?: string
  key?: string
  /** Prefix of keys in etcd. Default /quorate/elect/. */
  prefix?: string
  kubeconfig?: string
  context?: string
  namespace?: string
}

/**
 * Creates this process's candidate. The identity defaults to the host name, pid and a random
 * suffix. The instance is always unique, even if two processes share an identity.
 */
export const createElectionCandidate = (identity?: string): ElectionCandidate => {
  const instance = randomUUID()
  return { identity: identity || `${hostname()}-${process.pid}-${instance.slice(0, 6)}`, instance }
}

const openEtcdLock = (
  location: LockLocation,
  candidate: ElectionCandidate,
  ttlMs: number,
): Lock => {
  const servers = (location.etcd ?? '')
    .split(',')
    .map((url) => url.trim())
    .filter((url) => url !== '')
    .map((url) => parseStoreUrl(url, 2379))
  const secure = servers.some((server) => server.secure)

  if (servers.length === 0) {
    throw problemError('lock-options-invalid', { what: '--etcd names no address' })
  }
  if (secure && servers.some((server) => !server.secure)) {
    throw problemError('lock-options-invalid', { what: '--etcd mixes http and https' })
  }
  if (secure && !location.cacert) {
    throw problemError('lock-options-invalid', {
      what: '--cacert is missing; it is required to verify the identity of etcd',
    })
  }

  if (!location.cert !== !location.key) {
    throw problemError('lock-options-invalid', { what: '--cert and --key go together' })
  }

  const readTls = (): TlsIdentity => ({
    ca: readCredentialFile(location.cacert ?? '/dev/null'),
    ...(location.cert && location.key
      ? { cert: readCredentialFile(location.cert), key: readCredentialFile(location.key) }
      : {}),
  })

  return new EtcdLock({
    endpoints: servers,
    ...(secure ? { tls: createTlsReloader(readTls) } : {}),
    dial: dialTcp,
    key: `${location.prefix ?? '/quorate/elect/'}${location.name}`,
    claimant: candidate,
    ttlMs,
  })
}

const openKubernetesLock = (
  location: LockLocation,
  readAccess: () => KubernetesAccess,
  candidate: ElectionCandidate,
  ttlMs: number,
): Lock => {
  const { tls, bearer, ...access } = readAccess()
  return new KubernetesLock({
    ...access,
    ...(bearer ? { bearer: createTokenReloader(() => readAccess().bearer?.()) } : {}),
    ...(tls ? { tls: createTlsReloader(() => readAccess().tls ?? tls) } : {}),
    dial: dialTcp,
    namespace: location.namespace ?? access.namespace ?? 'default',
    name: location.name,
    claimant: candidate,
    ttlMs,
  })
}

/**
 * Opens the lock without sending a request. Throws lock-options-invalid (flags),
 * lock-credentials-invalid (files).
 */
export const openLock = (
  location: LockLocation,
  candidate: ElectionCandidate,
  ttlMs: number,
  env: Readonly<Record<string, string | undefined>> = {},
): Lock => {
  // Must be a valid name of a Kubernetes object, so that a lock can move from one store to the
  // other.
  if (!/^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/.test(location.name)) {
    throw problemError('lock-options-invalid', {
      what: `"${location.name}" is not a valid lock name: use lowercase letters and digits, with "-" or "." between them`,
    })
  }

  if (location.etcd && location.kubeconfig) {
    throw problemError('lock-options-invalid', {
      what: '--etcd and --kubeconfig cannot be used together',
    })
  }

  if (location.etcd) return openEtcdLock(location, candidate, ttlMs)

  const readAccess = (): KubernetesAccess => {
    const access = location.kubeconfig
      ? readKubeconfig(location.kubeconfig, location.context)
      : readInClusterAccess(env)
    if (!access) {
      throw problemError('lock-options-invalid', {
        what: 'no store is named: write --etcd URLS or --kubeconfig FILE',
      })
    }

    return access
  }

  return openKubernetesLock(location, readAccess, candidate, ttlMs)
}

/**
 * Checks that the user's command exists before the election starts. Throws
 * elected-command-not-started.
 */
export const resolveElectedCommand = (
  command: string,
  env: Readonly<Record<string, string | undefined>>,
  cwd: string,
): string => {
  const paths = command.includes('/')
    ? [resolve(cwd, command)]
    : (env.PATH ?? '').split(delimiter).map((directory) => join(directory || '.', command))

  for (const path of paths) {
    try {
      accessSync(path, constants.X_OK)
      if (statSync(path).isFile()) return path
    } catch (error) {
      // Not in this directory.
      discardError(error)
    }
  }

  throw problemError('elected-command-not-started', {
    command,
    reason: 'the command does not exist or is not executable',
  })
}
