import type { Mistake } from '../finding.js'
import type { Rule } from '../program.js'
import { at, type Balancer, balancersOf, doubtAboutPair, lineOf, otherName } from './balancers.js'
import { entriesOf, lastOf } from './blocks.js'
import { editsAt } from './edits.js'
import { isAddress } from './instance.js'

type Difference = Pick<Mistake, 'host' | 'at' | 'message' | 'correction'>

const twoHolders = {
  harm: 'cuts-normal-use' as const,
  consequence:
    'Both machines hold the virtual IP. Connections break whenever a neighbour learns the other hardware address.',
}

const ownAddresses = ({ instance, live }: Balancer): string[] =>
  instance.source === undefined
    ? Object.values(live?.addresses ?? {}).flatMap((all) =>
        all.map((one) => one.split('/')[0] ?? ''),
      )
    : [instance.source]

const addressesOf = ({ instance }: Balancer): string => instance.addresses.toSorted().join(' ')

const hasPlainAddresses = ({ instance }: Balancer): boolean =>
  instance.addresses.length === instance.addressLines.length

/** Why `one` rejects the adverts of `other`. */
function* differences(one: Balancer, other: Balancer): Iterable<Difference> {
  const [a, b, name] = [one.instance, other.instance, otherName(other)]

  const set = (keyword: string, value: number, betterValue = value): string[] => [
    `# First compare \`grep -r ${keyword} /etc/keepalived\` on all balancers of this address, and give all of them one value.`,
    ...(betterValue === value
      ? editsAt(lineOf(one, keyword)).set(a.block, { [keyword]: value })
      : [`# On ${name}, set:`, `${keyword} ${betterValue}`]),
  ]

  if (a.routerId !== undefined && b.routerId !== undefined && a.routerId !== b.routerId) {
    yield {
      ...lineOf(one, 'virtual_router_id'),
      message: `The router ID is ${a.routerId} here and ${b.routerId} on ${name}.`,
      correction: set('virtual_router_id', b.routerId),
    }
  }

  if (a.version !== b.version) {
    yield {
      ...lineOf(one, 'version'),
      message: `The VRRP version is ${a.version} here and ${b.version} on ${name}.`,
      correction: set('version', b.version, Math.max(a.version, b.version)),
    }
  } else if (
    a.authentication !== undefined &&
    b.authentication !== undefined &&
    a.authentication !== b.authentication
  ) {
    yield {
      ...lineOf(one, 'authentication'),
      message: `The authentication differs from that on ${name}.`,
      correction: [`# Copy the block authentication from ${name}, or remove it on both.`],
    }
  }

  const areNumbers = [a, b].every(({ block }) =>
    /^[\d.]+$/.test(lastOf(block.children, 'advert_int')?.words[1] ?? '1'),
  )
  if (a.version === 2 && b.version === 2 && areNumbers && a.advertMs !== b.advertMs) {
    yield {
      ...lineOf(one, 'advert_int'),
      message: `Adverts are ${a.advertMs / 1000} s apart here and ${b.advertMs / 1000} s on ${name}; VRRP version 2 rejects that.`,
      correction: set('advert_int', b.advertMs / 1000, Math.min(a.advertMs, b.advertMs) / 1000),
    }
  }

  if (
    hasPlainAddresses(one) &&
    hasPlainAddresses(other) &&
    addressesOf(one) !== addressesOf(other)
  ) {
    yield {
      ...lineOf(one, 'virtual_ipaddress'),
      message: `The addresses are ${addressesOf(one)} here and ${addressesOf(other)} on ${name}.`,
      correction: [
        '# First find out with `ss -tn` on both which addresses clients use, and give both the same list:',
        'virtual_ipaddress {',
        ...b.addressLines.map(({ words }) => `  ${words.join(' ')}`),
        '}',
      ],
    }
  }
}

/**
 * Instances that share no address, but are meant as a pair: the only ones of two hosts, with one
 * name and ID, in one network.
 */
const mistypedPeers = (one: Balancer, all: readonly Balancer[]): Balancer[] => {
  const keyOf = ({ instance }: Balancer): string =>
    `${instance.name} ${instance.routerId} ${instance.addresses[0]?.replace(/\d+$/, '')}`

  const isLone = ({ peers, file, instance }: Balancer): boolean =>
    peers.length === 0 && file.host !== undefined && instance.addresses.length > 0

  return isLone(one)
    ? all.filter(
        (other) =>
          isLone(other) && other.file.host !== one.file.host && keyOf(other) === keyOf(one),
      )
    : []
}

const peerMismatch: Rule = {
  id: 'keepalived/peer-mismatch',
  title: 'Balancers reject the adverts of each other',
  explanation:
    'The balancers of one virtual IP must agree in router ID, VRRP version, authentication and addresses, and with version 2 in the ' +
    'interval of adverts. Otherwise each of them concludes that it is alone.',
  *check(site) {
    const all = balancersOf(site)
    for (const [i, one] of all.entries()) {
      const first = [...one.peers, ...mistypedPeers(one, all)].find(
        (other) => all.indexOf(other) < i,
      )
      if (!first || one.config.partial || first.config.partial) continue

      for (const difference of differences(one, first)) {
        yield { ...difference, ...twoHolders, doubt: doubtAboutPair(one, first) }
      }
    }
  },
}

const unicastPeers: Rule = {
  id: 'keepalived/unicast-peers',
  title: 'Adverts do not reach another balancer',
  explanation:
    'With unicast, a holder sends its adverts only to the addresses in unicast_peer. The list must name every other balancer, and ' +
    'unicast_src_ip must be the address of the machine itself. A file that is copied between machines is wrong in both.',
  *check(site) {
    for (const balancer of balancersOf(site)) {
      const { peers: listed, source, block } = balancer.instance
      if (balancer.config.partial || !listed.every(isAddress)) continue

      const place = lineOf(balancer, 'unicast_peer')
      const known = balancer.peers.filter(
        (peer) => ownAddresses(peer).length > 0 && ownAddresses(peer).every(isAddress),
      )

      const correction = [
        '# First read the address of each other balancer with `ip -brief address` there, and list all of them:',
        'unicast_peer {',
        ...(known.length > 0
          ? known.map((peer) => `  ${peer.live?.address ?? peer.instance.source}`)
          : ['  # the address of each other balancer']),
        '}',
      ]

      const twin = balancer.peers.find(
        (peer) =>
          source !== undefined &&
          listed.length > 0 &&
          isAddress(source) &&
          peer.instance.source === source,
      )

      const missing = known.find(
        (peer) => !ownAddresses(peer).some((address) => listed.includes(address)),
      )
      const unicast = balancer.peers.find((peer) => peer.instance.peers.length > 0)

      // Loose files with the same source may be two copies from one machine.
      if (twin && balancer.file.host !== undefined) {
        yield {
          ...lineOf(balancer, 'unicast_src_ip'),
          message: `${otherName(twin)} also has the source address ${source}.`,
          ...twoHolders,
          doubt: doubtAboutPair(balancer, twin),
          correction: [
            '# Name the address of this machine in unicast_src_ip, and those of the others in unicast_peer.',
          ],
        }
      } else if (
        listed.length > 0 &&
        listed.every((address) => ownAddresses(balancer).includes(address))
      ) {
        yield {
          ...at(entriesOf(block.children, 'unicast_peer')[0] ?? block),
          message: 'The only unicast peer is this machine itself.',
          ...twoHolders,
          correction,
        }
      } else if (listed.length > 0 && missing && !twin) {
        yield {
          ...place,
          message: `The unicast peers do not include ${otherName(missing)}.`,
          ...twoHolders,
          correction,
          doubt: doubtAboutPair(balancer, missing),
        }
      } else if (listed.length === 0 && unicast) {
        yield {
          ...place,
          message: `This instance uses multicast, but ${otherName(unicast)} uses unicast.`,
          ...twoHolders,
          correction,
          doubt: doubtAboutPair(balancer, unicast),
        }
      }
    }
  },
}

export const peerRules: readonly Rule[] = [peerMismatch, unicastPeers]
