// The doctor rule for API servers whose CAs, service account keys or encryption keys do not match.

import {
  type DiscoveredHost,
  findConfiguredProcess,
  findHostFileText,
} from '../../model/discovery.js'
import { sameKey } from '../../pki/same-key.js'
import type { Rule } from '../analyzer.js'
import { parseYamlOrUndefined } from './topology.js'

const getFlagPath = (host: DiscoveredHost, flag: string): string =>
  findConfiguredProcess(host, 'kube-apiserver')?.paths[flag] ?? ''

const getFileDigest = (host: DiscoveredHost, flag: string): string | undefined =>
  host.live?.digests[getFlagPath(host, flag)]

const differs = (flag: string, a: DiscoveredHost, b: DiscoveredHost): boolean => {
  const digestA = getFileDigest(a, flag)
  const digestB = getFileDigest(b, flag)
  return digestA !== undefined && digestB !== undefined && digestA !== digestB
}

const shareNoCa = (flag: string) => (a: DiscoveredHost, b: DiscoveredHost) => {
  const [certificatesA = [], certificatesB = []] = [a, b].map((host) =>
    (host.live?.certificates ?? [])
      .filter(({ path }) => path === getFlagPath(host, flag))
      .map(({ pem }) => pem),
  )

  return (
    certificatesA.length > 0 &&
    certificatesB.length > 0 &&
    !certificatesA.some((pemA) => certificatesB.some((pemB) => sameKey(pemA, pemB)))
  )
}

/**
 * Whether `verifier` rejects the service account tokens of `issuer`. During a rotation, servers
 * sign with different keys and accept both, so only a verifier with a single key counts.
 */
const rejectsTokens = (issuer: DiscoveredHost, verifier: DiscoveredHost): boolean => {
  const acceptsSingleKey = (host: DiscoveredHost): boolean =>
    findConfiguredProcess(host, 'kube-apiserver')?.argv.filter((argument) =>
      argument.startsWith('--service-account-key-file'),
    ).length === 1 && host.live?.publicKeys[getFlagPath(host, 'service-account-key-file')] === 1

  return (
    differs('service-account-signing-key-file', issuer, verifier) &&
    differs('service-account-key-file', issuer, verifier) &&
    acceptsSingleKey(verifier)
  )
}

/**
 * The encryption providers of each resource, with the digests of their keys. The first one writes.
 * Undefined if the file was not read.
 */
const listEncryptionProviders = (host: DiscoveredHost): string[][] | undefined => {
  const path = getFlagPath(host, 'encryption-provider-config')
  if (!path) return []

  const resources = parseYamlOrUndefined(findHostFileText(host, path))?.resources
  if (!Array.isArray(resources)) return undefined

  type Provider = { name?: string; keys?: { name: string; secret: string }[] } | null
  return resources.map(({ providers = [] }: { providers?: Record<string, Provider>[] }) =>
    providers
      .flatMap(Object.entries<Provider>)
      .flatMap(
        ([kind, provider]) =>
          provider?.keys?.map(({ name, secret }) => `${kind} ${name} ${secret}`) ??
          `${kind} ${provider?.name ?? ''}`.trim(),
      ),
  )
}

const cannotDecrypt = (writer: DiscoveredHost, reader: DiscoveredHost): boolean => {
  const writerProviders = listEncryptionProviders(writer)
  const readerProviders = listEncryptionProviders(reader)?.flat()
  return (
    readerProviders !== undefined &&
    (writerProviders ?? []).some(
      ([writeProvider]) =>
        writeProvider !== undefined &&
        writeProvider !== 'identity' &&
        !readerProviders.includes(writeProvider),
    )
  )
}

const keyKinds = [
  {
    flag: 'client-ca-file',
    label: 'certificate authority',
    effect: 'rejects the certificates of clients',
    conflict: shareNoCa('client-ca-file'),
  },
  {
    flag: 'requestheader-client-ca-file',
    label: 'CA for the front proxy',
    effect: 'cannot reach extensions such as metrics-server',
    conflict: shareNoCa('requestheader-client-ca-file'),
  },
  {
    flag: 'service-account-signing-key-file',
    label: 'key for service accounts',
    effect: 'rejects the tokens of pods that the other has issued',
    conflict: rejectsTokens,
  },
  {
    flag: 'encryption-provider-config',
    label: 'key for Secrets',
    effect: 'cannot read the Secrets that the other has written',
    conflict: cannotDecrypt,
  },
]

export const keysDiffer: Rule = {
  id: 'cluster/keys-differ',
  title: 'Control planes have different keys',
  explanation: `All API servers must trust the same CAs, accept the same key for the tokens of service accounts, and have the same
keys for Secrets. Otherwise requests fail depending on the server that the load balancer has chosen. This happens if a
control plane was set up without a copy of these files. Doctor compares digests and public keys only.`,
  *check({ discovery }) {
    const hosts = discovery.hosts.filter((host) => findConfiguredProcess(host, 'kube-apiserver'))
    for (const { flag, label, effect, conflict } of keyKinds) {
      const listConflictingHosts = (host: DiscoveredHost): DiscoveredHost[] =>
        hosts.filter((other) => conflict(host, other) || conflict(other, host))

      // The host that disagrees with most others is the outlier. Of two, the first is more likely
      // the original.
      const outlier = hosts
        .toReversed()
        .sort((a, b) => listConflictingHosts(b).length - listConflictingHosts(a).length)[0]
      const [other] = outlier ? listConflictingHosts(outlier) : []
      if (!outlier || !other) continue

      yield {
        host: outlier.name,
        message: `${outlier.name} has a different ${label} from ${listConflictingHosts(outlier)
          .map(({ name }) => name)
          .join(', ')} (--${flag}).`,
        consequence: `One API server ${effect}, so requests fail depending on the server that they reach.`,
        harm: 'cuts-normal-use',
        correction:
          flag === 'encryption-provider-config'
            ? [
                '# List the keys of all control planes on each of them, in the same order. A key that you remove takes its Secrets with it.',
              ]
            : [
                `# Copy ${getFlagPath(other, flag)} and the other half of its key pair from ${other.name}, and restart the control plane of ${outlier.name}.`,
              ],
      }
    }
  },
}
