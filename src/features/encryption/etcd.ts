import { parse } from 'yaml'
import type { MemberClient } from '../../etcd/access.js'

/**
 * A way to read or write values. `name` is the start of such values in etcd, without `k8s:enc:` and
 * the version.
 */
export interface Cipher {
  name: string
  secret?: string
}

type Provider = Record<string, { name?: string; keys?: { name: string; secret: string }[] } | null>

/** The part `resources` of an EncryptionConfiguration. Empty without a configuration. */
export type Encryption = readonly { resources: string[]; providers: Provider[] }[]

export const parseEncryption = (text: string | undefined): Encryption =>
  parse(text ?? '', { logLevel: 'error', prettyErrors: false })?.resources ?? []

const identity: Cipher = { name: 'identity' }

const ciphersIn = (providers: readonly Provider[]): Cipher[] =>
  providers.flatMap((provider) =>
    Object.entries(provider).flatMap(([type, options]): Cipher[] => {
      if (type === 'identity') return [identity]

      return (
        options?.keys?.map(({ name, secret }) => ({ name: `${type}:${name}`, secret })) ?? [
          { name: `${type}:${options?.name}` },
        ]
      )
    }),
  )

/**
 * The ciphers for `RESOURCE[.GROUP]` or a wildcard. The first one writes. The API server joins the
 * entries that name a resource.
 */
const ciphersOf = (encryption: Encryption, resource: string): Cipher[] => {
  const group = resource.split('.').slice(1).join('.')
  const entries = [resource, `*.${group}`, '*.*']
    .map((name) => encryption.filter(({ resources }) => resources.includes(name)))
    .find((found) => found.length > 0)

  return entries ? ciphersIn(entries.flatMap(({ providers }) => providers)) : [identity]
}

const has = (ciphers: readonly Cipher[], { name, secret }: Cipher): boolean =>
  ciphers.some((cipher) => cipher.name === name && cipher.secret === secret)

export interface Gap {
  resource: string
  cipher: string
  /** Whether it is the one that writes. */
  writes: boolean
}

/**
 * The ciphers of `from` that `to` lacks, for each resource. A key with another secret is another
 * cipher.
 */
export const gapsBetween = (from: Encryption, to: Encryption): Gap[] =>
  [...new Set([...from, ...to].flatMap(({ resources }) => resources))].flatMap((resource) =>
    ciphersOf(from, resource).flatMap((cipher, i) =>
      has(ciphersOf(to, resource), cipher)
        ? []
        : [{ resource, cipher: cipher.name, writes: i === 0 }],
    ),
  )

const cipherOfValue = (value: Buffer): string => {
  const [, type, name] =
    /^k8s:enc:([^:]+):v\d+:([^:]+):/.exec(value.toString('latin1', 0, 400)) ?? []
  return type ? `${type}:${name}` : identity.name
}

/**
 * Objects of built-in resources are below the name of the resource, and others below their group. A
 * wildcard can mean any directory.
 */
const directoriesOf = (resource: string): string[] => {
  const [name = '', ...group] = resource.split('.')
  if (name === '*') return ['']

  const renamed: Record<string, string> = {
    nodes: 'minions',
    services: 'services/specs',
    endpoints: 'services/endpoints',
    ingresses: 'ingress',
    replicationcontrollers: 'controllers',
  }

  return [`${renamed[name] ?? name}/`, ...(group.length > 0 ? [`${group.join('.')}/${name}/`] : [])]
}

/** The API server stores these itself, and never encrypts them. */
const isInternal = (key: string): boolean =>
  /^(masterleases|peerserverleases|ranges)\/|^health$/.test(key)

/**
 * The key of a stored object that needs the cipher of a gap. `prefix` is that of the API servers.
 */
export const findDependent = async (
  client: Pick<MemberClient, 'range'>,
  prefix: string,
  { resource, cipher }: Gap,
): Promise<string | undefined> => {
  for (const directory of directoriesOf(resource)) {
    const start = `${prefix}/${directory}`
    const rangeEnd = `${start.slice(0, -1)}0`
    for (let from: string | undefined = start; from !== undefined; ) {
      const { kvs, more }: Awaited<ReturnType<MemberClient['range']>> = await client.range(from, {
        rangeEnd,
        limit: 100,
        deadlineMs: 30_000,
      })

      const found = kvs.find(
        ({ key, value }) =>
          cipherOfValue(value) === cipher && !isInternal(key.slice(prefix.length + 1)),
      )
      if (found) return found.key

      from = more ? `${kvs.at(-1)?.key}\0` : undefined
    }
  }

  return undefined
}
