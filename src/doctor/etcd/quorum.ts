// The doctor rule for an etcd cluster that cannot survive losing a member, or has an even size.

import type { Rule, Site } from '../analyzer.js'
import { formatSetting } from '../formats/command-line.js'
import { locateSetting } from '../formats/setting.js'
import { isLoopback } from '../formats/url.js'
import {
  getInitialPeers,
  getMemberUrls,
  getMemberValue,
  isFoundingMember,
  listConfiguredMembers,
  parseInitialCluster,
} from './member.js'
import type { MemberConfig } from './reader.js'

/**
 * Counts the members. `isCertain` is false if others may have joined that the files do not show.
 */
const estimateClusterSize = (
  site: Site,
  member: MemberConfig,
  allMembers: readonly MemberConfig[],
): { count: number; isCertain: boolean } | undefined => {
  const { etcd, hosts } = site.discovery
  if (etcd?.length && hosts.some(({ name, live }) => live && name === member.file.host)) {
    return { count: etcd.length, isCertain: true }
  }

  const listPeerUrls = (otherMember: MemberConfig): (string | undefined)[] => [
    ...new Map(getInitialPeers(otherMember).map(({ name, url }) => [name, url?.text])).values(),
  ]

  if (!isFoundingMember(member)) {
    const count = new Set(allMembers.flatMap(listPeerUrls)).size
    return count > 0 ? { count, isCertain: false } : undefined
  }

  const initialCluster = member.flags.get('initial-cluster')
  if (initialCluster) {
    // A placeholder may expand to further entries, so count only a list of complete NAME=URL pairs.
    const peers = parseInitialCluster(initialCluster.value)
    if (
      peers.length === 0 ||
      initialCluster.value.endsWith(',') ||
      !initialCluster.value.split(',').every((entry) => /^[^=]+=\w+:\/\/[^=]+:\d+$/.test(entry))
    ) {
      return undefined
    }

    const founderUrls = listPeerUrls(member)
    const laterMembers = allMembers.filter(
      (otherMember) =>
        !isFoundingMember(otherMember) &&
        listPeerUrls(otherMember).some((url) => founderUrls.includes(url)),
    )

    return {
      count: laterMembers.reduce(
        (max, otherMember) => Math.max(max, listPeerUrls(otherMember).length),
        new Set(peers.map(({ name }) => name)).size,
      ),
      isCertain: true,
    }
  }

  const usesDiscovery = [...member.flags.keys()].some(
    (name) => name.startsWith('discovery') && name !== 'discovery-fallback',
  )
  if (usesDiscovery) return undefined

  // If an environment file has no peer settings, assume that its unit adds no initial-cluster.
  const isAlone =
    member.form === 'environment' &&
    getMemberValue(member, 'listen-client-urls') &&
    ![...member.flags.keys()].some((name) => name.includes('peer'))

  return member.isComplete || isAlone ? { count: 1, isCertain: true } : undefined
}

/** The correction that grows the cluster to three members. */
const suggestThreeMembers = (member: MemberConfig): string[] => {
  if (member.isManagedByKubeadm) {
    return [
      '# Join control planes until there are three.',
      'kubeadm join ENDPOINT --control-plane ...',
    ]
  }

  const scheme = getMemberUrls(member, 'listen-peer-urls')[0]?.scheme ?? 'https'
  const entries = getInitialPeers(member).flatMap(({ name, url }) =>
    url && !isLoopback(url.host) ? `${name}=${url.text}` : [],
  )
  const initialCluster = [0, 1, 2]
    .map((i) => entries[i] ?? `NAME${i + 1}=${scheme}://ADDRESS${i + 1}:2380`)
    .join()

  return [
    '# First count the members with `etcdctl member list`. Add each new one to a running cluster with `etcdctl member add --learner`, and promote it when it runs: a voting member that does not run can stop the cluster. For a new cluster:',
    formatSetting(member, 'initial-cluster', initialCluster),
  ]
}

export const etcdQuorum: Rule = {
  id: 'etcd/quorum',
  isAboutRedundancy: true,
  title: 'etcd does not survive the loss of one member',
  explanation: `etcd works only while more than half of its members do. With one or two members, the loss of any of them stops all reads and
writes of the API; two fail twice as often as one. Three members survive one loss, four also only one, and five two.

The files of kubeadm, and of members that joined later, list only the members of that time. For those, the finding is a
warning, unless doctor can query the cluster. If one member is intended, silence the finding and keep a tested backup.`,
  *check(site) {
    const allMembers = listConfiguredMembers(site)
    for (const member of allMembers) {
      const size = estimateClusterSize(site, member, allMembers)
      if (!size) continue

      const { count, isCertain } = size
      const location = locateSetting(
        member.flags.get('initial-cluster') ?? member.flags.get('listen-client-urls') ?? member,
      )
      const hosts = new Set(getInitialPeers(member).map(({ url }) => url?.host))
      const outages = [
        { fault: 'control-plane-power', span: 'until repaired' as const },
        { fault: 'etcd-leader-freeze', span: 'until repaired' as const },
      ]

      const memberCountText = count === 1 ? 'one member' : `${count} members`
      const loss = count === 1 ? 'its machine fails' : 'either machine fails'
      if (count < 3 && isCertain) {
        yield {
          ...location,
          message: `etcd has ${memberCountText}.`,
          consequence: `If ${loss}, the API is down until that member is back.`,
          outages,
          correction: suggestThreeMembers(member),
        }
      } else if (count < 3) {
        yield {
          ...location,
          message: `The given files show ${memberCountText} of etcd; others may have joined later.`,
          consequence: `If there are no others and ${loss}, the API is down until that member is back.`,
          correction: [
            '# Count them with etcdctl member list, or give doctor the files of all members.',
          ],
        }
      } else if (
        isFoundingMember(member) &&
        hosts.size === 1 &&
        getInitialPeers(member).length === count &&
        new Set(getInitialPeers(member).map(({ url }) => url?.port)).size === count
      ) {
        yield {
          ...location,
          message: `All ${count} members are on one machine.`,
          consequence: 'If that machine fails, the API is down until it is back.',
          outages: outages.slice(0, 1),
          correction: ['# Give each member a machine of its own.'],
        }
      } else if (count % 2 === 0 && isCertain) {
        yield {
          ...location,
          message: `etcd has ${memberCountText}, which survive no more losses than ${count - 1}.`,
          consequence: 'If the network splits into two equal halves, neither can serve.',
          correction: [`# Use ${count - 1} or ${count + 1} members.`],
        }
      }
    }
  },
}
