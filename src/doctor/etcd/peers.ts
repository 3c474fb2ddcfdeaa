// Doctor rules for etcd's bootstrap settings: member names, peer URLs and initial-cluster must
// agree. A founder is a member that bootstraps the cluster instead of joining an existing one.

import { groupBy } from '../../base/group-by.js'
import type { Rule } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import type { Mistake } from '../finding.js'
import { formatSetting } from '../formats/command-line.js'
import { setFlags } from '../formats/set-flags.js'
import { locateSetting } from '../formats/setting.js'
import { isAddress, isLoopback, isWildcard, type Url } from '../formats/url.js'
import { formatSourceName } from '../site.js'
import {
  getInitialPeers,
  getMemberUrls,
  getMemberValue,
  isFlagUnset,
  isFoundingMember,
  isMemberRunning,
  listConfiguredMembers,
} from './member.js'
import type { MemberConfig } from './reader.js'

const advertiseFlag = 'initial-advertise-peer-urls'
const exitsAtStartup =
  'Without data, as at its first start or after a rebuild, this member exits at once.'

const neverJoins =
  'The member runs, but never joins the others, so the cluster has one member less than you count on.'

const buildMistake = (
  member: MemberConfig,
  name: string,
  message: string,
  consequence: string,
  valueOrAdvice: string,
): Mistake => ({
  ...locateSetting(member.flags.get(name) ?? member),
  message,
  consequence,
  harm: 'cannot-start',
  correction: valueOrAdvice.startsWith('#')
    ? [valueOrAdvice]
    : [
        '# First compare this with `etcdctl member list`, if the cluster runs. What it shows counts.',
        ...setFlags(member, member.flags.get(name) ?? member, { [name]: valueOrAdvice }),
      ],
})

/** Host names may be aliases of each other, so different hosts count only if both are addresses. */
const certainlyDiffer = (a: Url, b: Url): boolean =>
  a.scheme !== b.scheme ||
  a.port !== b.port ||
  (a.host !== b.host && [a, b].every(({ host }) => isAddress(host) || host === 'localhost'))

/** Compares a member's settings with its own entry in initial-cluster. */
const findEntryMistake = (member: MemberConfig): Mistake | undefined => {
  const peers = getInitialPeers(member)
  if (peers.length === 0 || peers.some(({ url }) => !url)) return undefined

  const trimmedList = peers.map(({ name, url }) => `${name.trim()}=${url?.text}`).join()
  const paddedPeer = peers.find(({ name }) => name !== name.trim())
  if (paddedPeer) {
    return buildMistake(
      member,
      'initial-cluster',
      `The space before ${paddedPeer.name.trim()} is a part of its name.`,
      `With this line, ${paddedPeer.name.trim()} does not find itself and exits.`,
      trimmedList,
    )
  }

  const nameByUrl = new Map<string | undefined, string>()
  for (const { name, url } of peers) {
    const otherName = nameByUrl.get(url?.text)
    if (otherName) {
      return buildMistake(
        member,
        'initial-cluster',
        `${otherName} and ${name} have the same URL ${url?.text}.`,
        exitsAtStartup,
        '# Give each member the address of its own machine.',
      )
    }

    nameByUrl.set(url?.text, name)
  }

  const name = isFlagUnset(member, 'name') ? 'default' : getMemberValue(member, 'name')
  if (name === undefined) return undefined

  const advertisedUrls = getMemberUrls(member, advertiseFlag)
  const nameAtAdvertisedUrl = advertisedUrls.map(({ text }) => nameByUrl.get(text)).find(Boolean)
  const listedUrls = peers.flatMap((peer) => (peer.name === name && peer.url ? peer.url : []))
  if (listedUrls.length === 0) {
    return buildMistake(
      member,
      'name',
      `initial-cluster has no member with the name "${name}".`,
      exitsAtStartup,
      nameAtAdvertisedUrl ?? peers[0]?.name ?? '',
    )
  }

  if ((member.flags.get('initial-cluster-state')?.value ?? 'new') !== 'new') return undefined

  const expectedUrls = listedUrls.map(({ text }) => text).join()
  if (nameAtAdvertisedUrl && nameAtAdvertisedUrl !== name) {
    return buildMistake(
      member,
      advertiseFlag,
      `${name} advertises the URL that initial-cluster gives to ${nameAtAdvertisedUrl}.`,
      exitsAtStartup,
      `# Name this member ${nameAtAdvertisedUrl}, or give it the address of ${name} everywhere: ${expectedUrls}`,
    )
  }

  if (
    isFlagUnset(member, advertiseFlag) &&
    listedUrls.every(({ host }) => isAddress(host) && !isLoopback(host)) &&
    !member.flags.has('listen-peer-urls')
  ) {
    return buildMistake(
      member,
      advertiseFlag,
      `${name} advertises localhost, but initial-cluster has ${expectedUrls}.`,
      exitsAtStartup,
      expectedUrls,
    )
  }

  const unlistedUrl = advertisedUrls.find((url) =>
    listedUrls.every((listedUrl) => certainlyDiffer(url, listedUrl)),
  )
  return (
    unlistedUrl &&
    buildMistake(
      member,
      advertiseFlag,
      `${name} advertises ${unlistedUrl.text}, but initial-cluster has ${expectedUrls}.`,
      exitsAtStartup,
      expectedUrls,
    )
  )
}

/** Compares the peer URLs that a member listens on with the URL that it advertises. */
const findListenMistake = (member: MemberConfig): Mistake | undefined => {
  const [url] = getMemberUrls(member, advertiseFlag)
  const otherPeers = getInitialPeers(member).filter(
    ({ name }) => name !== getMemberValue(member, 'name'),
  )
  const listenUrls = getMemberUrls(member, 'listen-peer-urls')
  if (
    !url ||
    otherPeers.length === 0 ||
    isLoopback(url.host) ||
    (listenUrls.length === 0 && !isFlagUnset(member, 'listen-peer-urls'))
  ) {
    return undefined
  }

  const buildListenMistake = (message: string): Mistake =>
    buildMistake(
      member,
      'listen-peer-urls',
      message,
      neverJoins,
      `${url.scheme}://${isAddress(url.host) ? url.host : '0.0.0.0'}:${url.port}`,
    )

  if (listenUrls.every(({ host }) => isLoopback(host))) {
    return buildListenMistake(
      `The member advertises ${url.text}, but listens for peers only on loopback.`,
    )
  }

  const matchingUrls = listenUrls.filter(
    ({ host, port }) =>
      port === url.port && (isWildcard(host) || host === url.host || !isAddress(url.host)),
  )
  if (matchingUrls.some(({ scheme }) => scheme === url.scheme)) return undefined

  const mismatch = buildListenMistake(
    `The member advertises ${url.text}, but listens on ${listenUrls.map(({ text }) => text).join(', ')}.`,
  )
  const listensOnPeerAddress = listenUrls.some(
    ({ host }) => host !== url.host && otherPeers.some((peer) => peer.url?.host === host),
  )
  if (matchingUrls.length > 0 || listensOnPeerAddress) return mismatch

  return {
    ...mismatch,
    harm: undefined,
    consequence:
      'Unless address translation connects the two, the other members cannot reach this one.',
  }
}

/** Undefined if an entry has no URL: such a list is no model for another member. */
const normaliseInitialCluster = (member: MemberConfig): string | undefined => {
  const peers = getInitialPeers(member)
  const entries = peers.flatMap(({ name, url }) => (url ? `${name.trim()}=${url.text}` : []))

  return entries.length === peers.length ? entries.sort().join() : undefined
}

const getClusterToken = (member: MemberConfig): string | undefined =>
  isFlagUnset(member, 'initial-cluster-token')
    ? 'etcd-cluster'
    : getMemberValue(member, 'initial-cluster-token')

/** Compares founding members that list each other. The minority value is reported as wrong. */
function* compareFounders(members: readonly MemberConfig[]): Iterable<[MemberConfig, Mistake]> {
  const founders = members
    .filter(
      (member) =>
        isFoundingMember(member) &&
        getMemberValue(member, 'name') &&
        getInitialPeers(member).length > 1,
    )
    .map((member) => ({
      member,
      name: getMemberValue(member, 'name'),
      peerUrl: getMemberValue(member, advertiseFlag) ?? '',
      urls: new Set(
        getInitialPeers(member).flatMap(({ url }) =>
          url && !isLoopback(url.host) ? url.text : [],
        ),
      ),
      'initial-cluster': normaliseInitialCluster(member),
      'initial-cluster-token': getClusterToken(member),
    }))

  for (const founder of founders) {
    const { member } = founder
    const relatedFounders = founders.filter(
      (other) =>
        other !== founder && (other.urls.has(founder.peerUrl) || founder.urls.has(other.peerUrl)),
    )

    const duplicate = relatedFounders.find(
      (other) =>
        other.peerUrl === founder.peerUrl &&
        other.name === founder.name &&
        other.member.file.host !== member.file.host,
    )

    // Directories can also hold variants for one machine, so a duplicate counts only where each
    // member has a directory.
    const hosts = new Set([founder, ...relatedFounders].map((other) => other.member.file.host))
    if (
      duplicate &&
      !hosts.has(undefined) &&
      hosts.size === founder.urls.size &&
      founders.indexOf(duplicate) < founders.indexOf(founder)
    ) {
      yield [
        member,
        buildMistake(
          member,
          'name',
          `${duplicate.member.file.host} has the same name and peer URL.`,
          'Only one of the two machines can be this member.',
          "# Use this machine's name and address from initial-cluster.",
        ),
      ]
    }

    const peers = relatedFounders.filter(
      (other) => other.peerUrl !== founder.peerUrl && other.name !== founder.name,
    )

    for (const key of ['initial-cluster', 'initial-cluster-token'] as const) {
      const countWithValue = (value: string | undefined): number =>
        [founder, ...peers].filter((other) => other[key] === value).length

      const other = founder[key] && peers.find((peer) => peer[key] && peer[key] !== founder[key])
      if (!other || countWithValue(other[key]) < countWithValue(founder[key])) continue

      yield [
        member,
        buildMistake(
          member,
          key,
          `${key} differs from that in ${formatSourceName(other.member.file)}, so the two compute different cluster IDs.`,
          neverJoins,
          other[key] ?? '',
        ),
      ]
    }
  }
}

export const peerMismatch: Rule = {
  id: 'etcd/peer-mismatch',
  title: 'Names and addresses of members contradict each other',
  explanation: `A new member must find its name in initial-cluster, with the URL that it advertises, and listen there. All founders need the
same initial-cluster and token, because the cluster ID is a hash of them. Such mistakes come from copying the file of
another member.

A member with data ignores these settings. So for a member that doctor sees running, the finding is a warning: the mistake
shows when the machine is rebuilt.`,
  *check(site) {
    const members = listConfiguredMembers(site)
    const memberMistakes = members.flatMap((member): [MemberConfig, Mistake][] => {
      const mistake = findEntryMistake(member) ?? findListenMistake(member)
      return mistake ? [[member, mistake]] : []
    })

    for (const [member, mistake] of [...memberMistakes, ...compareFounders(members)]) {
      yield isMemberRunning(site, member) && mistake.harm
        ? {
            ...mistake,
            harm: undefined,
            consequence:
              'The member runs with its data. After a rebuild from this file, it does not join the others.',
          }
        : mistake
    }
  },
}

export const noFounder: Rule = {
  id: 'etcd/no-founder',
  title: 'Every member expects a cluster that already exists',
  explanation: `A member without data and with the state existing gets the cluster from the others. If all have that state, none creates it.
Members with data ignore the state, and installers set it after the first start, so this is a warning.`,
  *check(site) {
    const members = listConfiguredMembers(site).filter(
      (member) => !member.isManagedByKubeadm && getInitialPeers(member).length > 1,
    )
    const groups = groupBy(members, normaliseInitialCluster)
    groups.delete(undefined)

    for (const group of groups.values()) {
      const [first] = group
      const names = new Set(group.map((member) => getMemberValue(member, 'name')))
      if (
        !first ||
        group.some((member) => isFoundingMember(member) || isMemberRunning(site, member))
      ) {
        continue
      }
      if (!getInitialPeers(first).every(({ name }) => names.has(name))) continue

      yield {
        ...locateSetting(first.flags.get('initial-cluster-state') ?? first),
        message: 'All members have the state existing.',
        consequence: 'Unless the members already have data, each of them exits at its start.',
        correction: [
          confirmFirst(
            'etcdctl member list',
            'finds no cluster, and use this only for the first start',
            'an empty member founds a second one',
          ),
          formatSetting(first, 'initial-cluster-state', 'new'),
        ],
      }
    }
  },
}
