// Compares two EncryptionConfigurations, and searches etcd for objects that still need a key or
// provider that the new one drops.

import { parse } from 'yaml'
import type { MemberClient } from '../../etcd/access.js'

/**
 * An encryption provider with one of its keys. `name` is the prefix of the values that it writes to
 * etcd, without `k8s:enc:` and the version.
 */
export interface Cipher {
  name: string
  secret?: string
}

type Provider = Record<string, { name?: string; keys?: { name: string; secret: string }[] } | null>

/** The `resources` field of an EncryptionConfiguration. Empty without a configuration. */
export type EncryptionResources = readonly { resources: string[]; providers: Provider[] }[]

export const parseEncryptionResources = (text: string | undefined): EncryptionResources =>
  parse(text ?? '', { logLevel: 'error', prettyErrors: false })?.resources ?? []

const identity: Cipher = { name: 'identity' }

const listCiphers = (providers: readonly Provider[]): Cipher[] =>
  providers.flatMap((provider) =>
    Object.entries(provider).flatMap(([type, options]): Cipher[] => {
      if (type === 'identity') return [identity]

      const keyCiphers = options?.keys?.map(({ name, secret }) => ({
        name: `${type}:${name}`,
        secret,
      }))
      return keyCiphers ?? [{ name: `${type}:${options?.name}` }]
    }),
  )

/**
 * The ciphers for `RESOURCE[.GROUP]` or a wildcard. The first one writes. The API server joins the
 * entries that name a resource.
 */
const getResourceCiphers = (encryption: EncryptionResources, resource: string): Cipher[] => {
  const group = resource.split('.').slice(1).join('.')
  const entries = [resource, `*.${group}`, '*.*']
    .map((name) => encryption.filter(({ resources }) => resources.includes(name)))
    .find((matches) => matches.length > 0)

  return entries ? listCiphers(entries.flatMap(({ providers }) => providers)) : [identity]
}

const includesCipher = (ciphers: readonly Cipher[], { name, secret }: Cipher): boolean =>
  ciphers.some((cipher) => cipher.name === name && cipher.secret === secret)

export interface MissingCipher {
  resource: string
  cipher: string
  /** Whether new values are written with this cipher. */
  writes: boolean
}

/**
 * Finds the ciphers of `from` that are missing in `to`, for each resource. A key with a different
 * secret counts as a different cipher.
 */
export const findMissingCiphers = (
  from: EncryptionResources,
  to: EncryptionResources,
): MissingCipher[] => {
  const allResources = new Set([...from, ...to].flatMap(({ resources }) => resources))
  const missingCiphers: MissingCipher[] = []

  for (const resource of allResources) {
    for (const [i, cipher] of getResourceCiphers(from, resource).entries()) {
      if (includesCipher(getResourceCiphers(to, resource), cipher)) continue
      missingCiphers.push({ resource, cipher: cipher.name, writes: i === 0 })
    }
  }

  return missingCiphers
}

const parseCipherName = (value: Buffer): string => {
  const [, type, name] =
    /^k8s:enc:([^:]+):v\d+:([^:]+):/.exec(value.toString('latin1', 0, 400)) ?? []
  return type ? `${type}:${name}` : identity.name
}

/**
 * etcd stores built-in resources under the resource name, and others under their API group. A
 * wildcard can match any key.
 */
const getKeyPrefixes = (resource: string): string[] => {
  const [name = '', ...group] = resource.split('.')
  if (name === '*') return ['']

  const storageNames: Record<string, string> = {
    nodes: 'minions',
    services: 'services/specs',
    endpoints: 'services/endpoints',
    ingresses: 'ingress',
    replicationcontrollers: 'controllers',
  }

  return [
    `${storageNames[name] ?? name}/`,
    ...(group.length > 0 ? [`${group.join('.')}/${name}/`] : []),
  ]
}

/** The API server stores these itself, and never encrypts them. */
const isInternal = (key: string): boolean =>
  /^(masterleases|peerserverleases|ranges)\/|^health$/.test(key)

/**
 * Returns the etcd key of an object that is stored with the missing cipher. `prefix` is the API
 * servers' etcd prefix.
 */
export const findObjectUsingCipher = async (
  client: Pick<MemberClient, 'range'>,
  prefix: string,
  { resource, cipher }: MissingCipher,
): Promise<string | undefined> => {
  for (const resourcePrefix of getKeyPrefixes(resource)) {
    const start = `${prefix}/${resourcePrefix}`
    // "0" follows "/" in ASCII, so this range covers every key with the prefix.
    const rangeEnd = `${start.slice(0, -1)}0`
    for (let from: string | undefined = start; from !== undefined; ) {
      const { kvs, more }: Awaited<ReturnType<MemberClient['range']>> = await client.range(from, {
        rangeEnd,
        limit: 100,
        deadlineMs: 30_000,
      })

      const dependent = kvs.find(
        ({ key, value }) =>
          parseCipherName(value) === cipher && !isInternal(key.slice(prefix.length + 1)),
      )
      if (dependent) return dependent.key

      from = more ? `${kvs.at(-1)?.key}\0` : undefined
    }
  }

  return undefined
}
