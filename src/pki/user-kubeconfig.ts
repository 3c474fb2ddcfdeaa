// Issues a kubeconfig with a short-lived client certificate, for `quorate kubeconfig --user`.

import { X509Certificate } from 'node:crypto'
import { parse } from 'yaml'
import { formatYaml } from '../base/format-yaml.js'
import { problemError } from '../model/problem.js'
import { issueLeaf, type KeyPair } from './issue.js'
import { operatorSubjects } from './subjects.js'

export interface UserRequest {
  user: string
  groups: readonly string[]
  /** A number with the unit m, h or d. */
  ttl: string
}

export interface User {
  name: string
  groups: string[]
  lifetimeMs: number
}

export interface UserKubeconfig {
  /** Contains a private key. */
  text: string
  /** ISO 8601. No later than the expiry of the CA. */
  expires: string
}

const unitMs = { m: 60_000, h: 3_600_000, d: 86_400_000 }
const maxLifetimeDays = 30

/**
 * These users already have permissions, or would look like quorate and its administrator in the
 * audit log.
 */
const reservedUsers: readonly string[] = [
  operatorSubjects.api.commonName,
  operatorSubjects.user.commonName,
  'kubernetes-super-admin',
  'kube-apiserver-kubelet-client',
]

const usageError = (reason: string, hint: string): Error =>
  problemError('invalid-usage', { command: 'kubeconfig', what: reason, remedy: hint })

const validateName = (flag: '--user' | '--group', name: string): void => {
  const argument = `${flag} ${JSON.stringify(name)}`
  if (name === '' || name !== name.trim() || /\p{C}/u.test(name)) {
    throw usageError(
      `${argument} is empty, has spaces around it, or has an invisible character`,
      'type the name again',
    )
  }

  if (name.startsWith('-')) {
    throw usageError(`${argument} looks like a flag`, `write a name after ${flag}`)
  }
  if (flag === '--group' && name.includes(',')) {
    throw usageError(`${argument} has a comma`, 'repeat --group for each group')
  }
  if (name === 'system:masters') {
    throw usageError(
      `${argument} would have all rights, and nothing could take them away`,
      'use a group of your own, and bind cluster-admin to it',
    )
  }

  if (name.startsWith('system:') || (flag === '--user' && reservedUsers.includes(name))) {
    throw usageError(
      `${argument} is reserved for the components of the cluster`,
      'use the name of a person or a team',
    )
  }
}

const parseTtl = (ttl: string): number => {
  const [, count, unit] = /^(\d+)([mhd])$/.exec(ttl) ?? []
  const ms = Number(count) * unitMs[unit as keyof typeof unitMs]
  if (!(ms > 0)) {
    throw usageError(
      `--ttl cannot be ${JSON.stringify(ttl)}`,
      'write minutes, hours or days, such as 30m, 8h or 7d',
    )
  }

  if (ms > maxLifetimeDays * unitMs.d) {
    throw usageError(
      `--ttl ${ttl} is too long for a certificate that cannot be revoked`,
      `use at most ${maxLifetimeDays}d, or log in with OIDC`,
    )
  }

  return ms
}

/**
 * Throws invalid-usage for a name that has permissions without an explicit role binding, and for an
 * invalid lifetime.
 */
export const parseUserRequest = ({ user, groups, ttl }: UserRequest): User => {
  validateName('--user', user)
  for (const group of groups) validateName('--group', group)
  return { name: user, groups: [...new Set(groups)], lifetimeMs: parseTtl(ttl) }
}

/**
 * A kubeconfig with a new key, for the server of the administrator's kubeconfig. Nothing is stored.
 */
export const issueKubeconfig = async (
  user: User,
  adminKubeconfig: string,
  ca: KeyPair,
  nowMs: number,
): Promise<UserKubeconfig> => {
  const { clusters } = parse(adminKubeconfig, { schema: 'failsafe' }) as {
    clusters: [{ name: string }]
  }
  const subject = { commonName: user.name, organization: user.groups, lifetimeMs: user.lifetimeMs }
  const { cert, key } = await issueLeaf({ ...subject, usages: ['client'] }, ca, nowMs)

  // With the cluster in its name, the entry stays apart when kubectl merges the files of several
  // clusters.
  const name = `${user.name}@${clusters[0].name}`
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters,
    users: [
      { name, user: { 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) } },
    ],
    contexts: [{ name, context: { cluster: clusters[0].name, user: name } }],
    'current-context': name,
  }

  return {
    text: formatYaml(config, { lineWidth: 0 }),
    expires: new Date(new X509Certificate(cert).validTo).toISOString(),
  }
}
