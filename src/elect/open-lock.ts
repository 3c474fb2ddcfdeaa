import { randomUUID } from 'node:crypto'
import { accessSync, constants, readFileSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { discardError } from '../base/trace.js'
import type { TlsIdentity } from '../client/transport.js'
import { problemError } from '../model/problem.js'
import { dialTcp } from './dial.js'
import { EtcdLock } from './etcd-lock.js'
import { type KubernetesAccess, podAccess, readKubeconfig, serverOf } from './kubeconfig.js'
import { KubernetesLock } from './kubernetes-lock.js'
import type { Claimant, Lock } from './lock.js'
import { renewed, renewedToken } from './renewed.js'

/** Location of the lock, from the flags of the command line. */
export interface LockPlace {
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
 * Creates a claimant from host name, process id and a random part. Two processes never have the
 * same instance, even with the same identity.
 */
export const newClaimant = (identity?: string): Claimant => {
  const instance = randomUUID()
  return { identity: identity || `${hostname()}-${process.pid}-${instance.slice(0, 6)}`, instance }
}

const pem = (path: string): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch (cause) {
    throw problemError(
      'lock-credentials-invalid',
      { path, reason: (cause as Error).message },
      { cause },
    )
  }
}

const etcdLock = (place: LockPlace, claimant: Claimant, ttlMs: number): Lock => {
  const servers = (place.etcd ?? '')
    .split(',')
    .flatMap((url) => (url.trim() ? [serverOf(url.trim(), 2379)] : []))
  const secure = servers.some((server) => server.secure)
  if (servers.length === 0) {
    throw problemError('lock-options-invalid', { what: '--etcd names no address' })
  }
  if (secure && servers.some((server) => !server.secure)) {
    throw problemError('lock-options-invalid', { what: '--etcd mixes http and https' })
  }
  if (secure && !place.cacert) {
    throw problemError('lock-options-invalid', {
      what: '--cacert is missing; it is required to verify the identity of etcd',
    })
  }

  if (!place.cert !== !place.key) {
    throw problemError('lock-options-invalid', { what: '--cert and --key go together' })
  }

  const read = (): TlsIdentity => ({
    ca: pem(place.cacert ?? '/dev/null'),
    ...(place.cert && place.key ? { cert: pem(place.cert), key: pem(place.key) } : {}),
  })

  return new EtcdLock({
    endpoints: servers,
    ...(secure ? { tls: renewed(read) } : {}),
    dial: dialTcp,
    key: `${place.prefix ?? '/quorate/elect/'}${place.name}`,
    claimant,
    ttlMs,
  })
}

const kubernetesLock = (
  place: LockPlace,
  readAccess: () => KubernetesAccess,
  claimant: Claimant,
  ttlMs: number,
): Lock => {
  const { tls, bearer, ...access } = readAccess()
  return new KubernetesLock({
    ...access,
    ...(bearer ? { bearer: renewedToken(() => readAccess().bearer?.()) } : {}),
    ...(tls ? { tls: renewed(() => readAccess().tls ?? tls) } : {}),
    dial: dialTcp,
    namespace: place.namespace ?? access.namespace ?? 'default',
    name: place.name,
    claimant,
    ttlMs,
  })
}

/**
 * Opens the lock without sending a request. Throws lock-options-invalid (flags),
 * lock-credentials-invalid (files).
 */
export const openLock = (
  place: LockPlace,
  claimant: Claimant,
  ttlMs: number,
  env: Readonly<Record<string, string | undefined>> = {},
): Lock => {
  // Must be a valid name of a Kubernetes object, so that a lock can move from one store to the
  // other.
  if (!/^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/.test(place.name)) {
    throw problemError('lock-options-invalid', {
      what: `"${place.name}" is no name for a lock: small letters, digits, "-" and "." inside`,
    })
  }

  if (place.etcd && place.kubeconfig) {
    throw problemError('lock-options-invalid', {
      what: '--etcd and --kubeconfig are two places for one lock',
    })
  }

  if (place.etcd) return etcdLock(place, claimant, ttlMs)

  const access = (): KubernetesAccess => {
    const found = place.kubeconfig
      ? readKubeconfig(place.kubeconfig, place.context)
      : podAccess(env)
    if (!found) {
      throw problemError('lock-options-invalid', {
        what: 'no store is named: write --etcd URLS or --kubeconfig FILE',
      })
    }

    return found
  }

  return kubernetesLock(place, access, claimant, ttlMs)
}

/** Checks that COMMAND exists before the election starts. Throws elected-command-not-started. */
export const findProgram = (
  program: string,
  env: Readonly<Record<string, string | undefined>>,
  cwd: string,
): string => {
  const places = program.includes('/')
    ? [resolve(cwd, program)]
    : (env.PATH ?? '').split(delimiter).map((one) => join(one || '.', program))

  for (const path of places) {
    try {
      accessSync(path, constants.X_OK)
      if (statSync(path).isFile()) return path
    } catch (error) {
      // Not in this directory.
      discardError(error)
    }
  }

  throw problemError('elected-command-not-started', {
    command: program,
    reason: 'the program does not exist or is not executable',
  })
}
