import { type DiscoveredHost, programOf, textOf } from '../../model/survey.js'
import { sameKey } from '../../pki/same-key.js'
import type { Rule } from '../program.js'
import { yamlIn } from './topology.js'

const pathOf = (host: DiscoveredHost, flag: string): string =>
  programOf(host, 'kube-apiserver')?.paths[flag] ?? ''

const digestOf = (host: DiscoveredHost, flag: string): string | undefined =>
  host.live?.digests[pathOf(host, flag)]

const differs = (flag: string, a: DiscoveredHost, b: DiscoveredHost): boolean => {
  const [one, other] = [digestOf(a, flag), digestOf(b, flag)]
  return one !== undefined && other !== undefined && one !== other
}

const shareNoCa = (flag: string) => (a: DiscoveredHost, b: DiscoveredHost) => {
  const [one = [], other = []] = [a, b].map((host) =>
    (host.live?.certificates ?? [])
      .filter(({ path }) => path === pathOf(host, flag))
      .map(({ pem }) => pem),
  )

  return (
    one.length > 0 &&
    other.length > 0 &&
    !one.some((key) => other.some((theirs) => sameKey(key, theirs)))
  )
}

/** While a key is replaced, API servers sign with different keys and accept both. */
const rejectsTokens = (a: DiscoveredHost, b: DiscoveredHost): boolean => {
  const hasOneFile = (host: DiscoveredHost): boolean =>
    programOf(host, 'kube-apiserver')?.argv.filter((word) =>
      word.startsWith('--service-account-key-file'),
    ).length === 1 && host.live?.publicKeys[pathOf(host, 'service-account-key-file')] === 1

  return (
    differs('service-account-signing-key-file', a, b) &&
    differs('service-account-key-file', a, b) &&
    hasOneFile(b)
  )
}

/**
 * The providers of each resource, with the digests of their keys. The first one writes. Undefined
 * if the file was not read.
 */
const providersOn = (host: DiscoveredHost): string[][] | undefined => {
  const path = pathOf(host, 'encryption-provider-config')
  if (!path) return []

  const resources = yamlIn(textOf(host, path))?.resources
  if (!Array.isArray(resources)) return undefined

  type Provider = { name?: string; keys?: { name: string; secret: string }[] } | null
  return resources.map(({ providers = [] }: { providers?: Record<string, Provider>[] }) =>
    providers
      .flatMap(Object.entries<Provider>)
      .flatMap(
        ([kind, one]) =>
          one?.keys?.map(({ name, secret }) => `${kind} ${name} ${secret}`) ??
          `${kind} ${one?.name ?? ''}`.trim(),
      ),
  )
}

const cannotDecrypt = (writer: DiscoveredHost, reader: DiscoveredHost): boolean => {
  const [written, read] = [providersOn(writer), providersOn(reader)?.flat()]
  return (
    read !== undefined &&
    (written ?? []).some(
      ([first]) => first !== undefined && first !== 'identity' && !read.includes(first),
    )
  )
}

const kinds = [
  {
    flag: 'client-ca-file',
    what: 'certificate authority',
    effect: 'rejects the certificates of clients',
    conflict: shareNoCa('client-ca-file'),
  },
  {
    flag: 'requestheader-client-ca-file',
    what: 'CA for the front proxy',
    effect: 'cannot reach extensions such as metrics-server',
    conflict: shareNoCa('requestheader-client-ca-file'),
  },
  {
    flag: 'service-account-signing-key-file',
    what: 'key for service accounts',
    effect: 'rejects the tokens of pods that the other has issued',
    conflict: rejectsTokens,
  },
  {
    flag: 'encryption-provider-config',
    what: 'key for Secrets',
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
    const hosts = discovery.hosts.filter((host) => programOf(host, 'kube-apiserver'))
    for (const { flag, what, effect, conflict } of kinds) {
      const against = (host: DiscoveredHost): DiscoveredHost[] =>
        hosts.filter((other) => conflict(host, other) || conflict(other, host))

      // The host that disagrees with most others is the odd one. Of two, the first is more likely
      // the original.
      const odd = hosts.toReversed().sort((a, b) => against(b).length - against(a).length)[0]
      const [other] = odd ? against(odd) : []
      if (!odd || !other) continue

      yield {
        host: odd.name,
        message: `${odd.name} has another ${what} than ${against(odd)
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
                `# Copy ${pathOf(other, flag)} and the other half of its key pair from ${other.name}, and restart the control plane of ${odd.name}.`,
              ],
      }
    }
  },
}
