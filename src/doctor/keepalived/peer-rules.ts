// Doctor rules for VRRP split brain: settings with which load balancers reject or miss each other's
// advertisements, so that several of them hold the virtual IP.

import type { Rule, Site } from '../analyzer.js'
import { findInventoryMachine } from '../endpoint/inventory-roles.js'
import type { Mistake } from '../finding.js'
import {
  type Balancer,
  describePeer,
  findDoubtAboutPair,
  listVrrpBalancers,
  locateBlock,
  locateKeyword,
} from './balancers.js'
import { findLastBlock, listBlockEntries } from './blocks.js'
import { createBlockEdits } from './edits.js'
import { isAddress } from './instance.js'

type Difference = Pick<Mistake, 'host' | 'at' | 'message' | 'correction'>

const splitBrainImpact = {
  harm: 'cuts-normal-use' as const,
  consequence:
    'Both machines hold the virtual IP. Connections break whenever a neighbour learns the other hardware address.',
}

const listMachineAddresses = ({ instance, live }: Balancer): string[] =>
  instance.source === undefined
    ? Object.values(live?.addresses ?? {}).flatMap((subnets) =>
        subnets.map((subnet) => subnet.split('/')[0] ?? ''),
      )
    : [instance.source]

const formatVirtualIps = ({ instance }: Balancer): string => instance.addresses.toSorted().join(' ')

const hasLiteralAddresses = ({ instance }: Balancer): boolean =>
  instance.addresses.length === instance.addressLines.length

/** Finds the settings that make `balancer` reject the adverts of `other`. */
function* findDifferences(balancer: Balancer, other: Balancer): Iterable<Difference> {
  const instance = balancer.instance
  const peerInstance = other.instance
  const name = describePeer(other)

  const suggestValue = (keyword: string, value: number, betterValue = value): string[] => [
    `# First compare \`grep -r ${keyword} /etc/keepalived\` on all balancers of this address, and give all of them one value.`,
    ...(betterValue === value
      ? createBlockEdits(locateKeyword(balancer, keyword)).set(instance.block, { [keyword]: value })
      : [`# On ${name}, set:`, `${keyword} ${betterValue}`]),
  ]

  if (
    instance.routerId !== undefined &&
    peerInstance.routerId !== undefined &&
    instance.routerId !== peerInstance.routerId
  ) {
    yield {
      ...locateKeyword(balancer, 'virtual_router_id'),
      message: `The router ID is ${instance.routerId} here and ${peerInstance.routerId} on ${name}.`,
      correction: suggestValue('virtual_router_id', peerInstance.routerId),
    }
  }

  if (instance.version !== peerInstance.version) {
    yield {
      ...locateKeyword(balancer, 'version'),
      message: `The VRRP version is ${instance.version} here and ${peerInstance.version} on ${name}.`,
      correction: suggestValue(
        'version',
        peerInstance.version,
        Math.max(instance.version, peerInstance.version),
      ),
    }
  } else if (
    instance.authentication !== undefined &&
    peerInstance.authentication !== undefined &&
    instance.authentication !== peerInstance.authentication
  ) {
    yield {
      ...locateKeyword(balancer, 'authentication'),
      message: `The authentication differs from that on ${name}.`,
      correction: [`# Copy the block authentication from ${name}, or remove it on both.`],
    }
  }

  const areNumbers = [instance, peerInstance].every(({ block }) =>
    /^[\d.]+$/.test(findLastBlock(block.children, 'advert_int')?.words[1] ?? '1'),
  )
  if (
    instance.version === 2 &&
    peerInstance.version === 2 &&
    areNumbers &&
    instance.advertMs !== peerInstance.advertMs
  ) {
    yield {
      ...locateKeyword(balancer, 'advert_int'),
      message: `Adverts are ${instance.advertMs / 1000} s apart here and ${peerInstance.advertMs / 1000} s on ${name}; VRRP version 2 rejects that.`,
      correction: suggestValue(
        'advert_int',
        peerInstance.advertMs / 1000,
        Math.min(instance.advertMs, peerInstance.advertMs) / 1000,
      ),
    }
  }

  if (
    hasLiteralAddresses(balancer) &&
    hasLiteralAddresses(other) &&
    formatVirtualIps(balancer) !== formatVirtualIps(other)
  ) {
    yield {
      ...locateKeyword(balancer, 'virtual_ipaddress'),
      message: `The addresses are ${formatVirtualIps(balancer)} here and ${formatVirtualIps(other)} on ${name}.`,
      correction: [
        '# First find out with `ss -tn` on both which addresses clients use, and give both the same list:',
        'virtual_ipaddress {',
        ...peerInstance.addressLines.map(({ words }) => `  ${words.join(' ')}`),
        '}',
      ],
    }
  }
}

/**
 * Finds instances that share no address but were meant as a pair: on different hosts, without other
 * peers, and with the same name, router ID and network.
 */
const findMistypedPeers = (balancer: Balancer, balancers: readonly Balancer[]): Balancer[] => {
  const getPairKey = ({ instance }: Balancer): string =>
    `${instance.name} ${instance.routerId} ${instance.addresses[0]?.replace(/\d+$/, '')}`

  const isUnpaired = ({ peers, file, instance }: Balancer): boolean =>
    peers.length === 0 && file.host !== undefined && instance.addresses.length > 0

  return isUnpaired(balancer)
    ? balancers.filter(
        (other) =>
          isUnpaired(other) &&
          other.file.host !== balancer.file.host &&
          getPairKey(other) === getPairKey(balancer),
      )
    : []
}

const peerMismatch: Rule = {
  id: 'keepalived/peer-mismatch',
  title: "Balancers reject each other's adverts",
  explanation:
    'The balancers of one virtual IP must agree in router ID, VRRP version, authentication and addresses, and with version 2 in the ' +
    'interval of adverts. Otherwise each of them concludes that it is alone.',
  *check(site) {
    const balancers = listVrrpBalancers(site)
    for (const [i, balancer] of balancers.entries()) {
      const earlierPeer = [...balancer.peers, ...findMistypedPeers(balancer, balancers)].find(
        (other) => balancers.indexOf(other) < i,
      )
      if (!earlierPeer || balancer.config.partial || earlierPeer.config.partial) continue

      for (const difference of findDifferences(balancer, earlierPeer)) {
        yield {
          ...difference,
          ...splitBrainImpact,
          doubt: findDoubtAboutPair(balancer, earlierPeer),
        }
      }
    }
  },
}

const isOwnAddress = (site: Site, balancer: Balancer, address: string): boolean =>
  listMachineAddresses(balancer).includes(address) ||
  (balancer.peers.length > 0 && findInventoryMachine(site, address)?.name === balancer.name)

const unicastPeers: Rule = {
  id: 'keepalived/unicast-peers',
  title: 'Adverts do not reach another balancer',
  explanation:
    'With unicast, a holder sends its adverts only to the addresses in unicast_peer. The list must name every other balancer, and ' +
    'unicast_src_ip must be the address of the machine itself. A file that is copied between machines is wrong in both.',
  *check(site) {
    for (const balancer of listVrrpBalancers(site)) {
      const { peers: listedAddresses, source, block } = balancer.instance
      if (balancer.config.partial || !listedAddresses.every(isAddress)) continue

      const location = locateKeyword(balancer, 'unicast_peer')
      const knownPeers = balancer.peers.filter(
        (peer) =>
          listMachineAddresses(peer).length > 0 && listMachineAddresses(peer).every(isAddress),
      )

      const correction = [
        '# First read the address of each other balancer with `ip -brief address` there, and list all of them:',
        'unicast_peer {',
        ...(knownPeers.length > 0
          ? knownPeers.map((peer) => `  ${peer.live?.address ?? peer.instance.source}`)
          : ['  # the address of each other balancer']),
        '}',
      ]

      const sameSourcePeer = balancer.peers.find(
        (peer) =>
          source !== undefined &&
          listedAddresses.length > 0 &&
          isAddress(source) &&
          peer.instance.source === source,
      )

      const missingPeer = knownPeers.find(
        (peer) => !listMachineAddresses(peer).some((address) => listedAddresses.includes(address)),
      )
      const unicastPeer = balancer.peers.find((peer) => peer.instance.peers.length > 0)

      // Files without a host that have the same source may be two copies from one machine.
      if (sameSourcePeer && balancer.file.host !== undefined) {
        yield {
          ...locateKeyword(balancer, 'unicast_src_ip'),
          message: `${describePeer(sameSourcePeer)} also has the source address ${source}.`,
          ...splitBrainImpact,
          doubt: findDoubtAboutPair(balancer, sameSourcePeer),
          correction: [
            '# Name the address of this machine in unicast_src_ip, and those of the others in unicast_peer.',
          ],
        }
      } else if (
        listedAddresses.length > 0 &&
        listedAddresses.every((address) => isOwnAddress(site, balancer, address))
      ) {
        yield {
          ...locateBlock(listBlockEntries(block.children, 'unicast_peer')[0] ?? block),
          message: 'The only unicast peer is this machine itself.',
          ...splitBrainImpact,
          correction,
        }
      } else if (listedAddresses.length > 0 && missingPeer && !sameSourcePeer) {
        yield {
          ...location,
          message: `The unicast peers do not include ${describePeer(missingPeer)}.`,
          ...splitBrainImpact,
          correction,
          doubt: findDoubtAboutPair(balancer, missingPeer),
        }
      } else if (listedAddresses.length === 0 && unicastPeer) {
        yield {
          ...location,
          message: `This instance uses multicast, but ${describePeer(unicastPeer)} uses unicast.`,
          ...splitBrainImpact,
          correction,
          doubt: findDoubtAboutPair(balancer, unicastPeer),
        }
      }
    }
  },
}

export const peerRules: readonly Rule[] = [peerMismatch, unicastPeers]
