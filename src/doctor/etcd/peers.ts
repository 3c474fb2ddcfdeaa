import { firstConfirm } from '../correction.js'
import type { Mistake } from '../finding.js'
import { written } from '../formats/command-line.js'
import { setFlags } from '../formats/set-flags.js'
import { placeOfSetting } from '../formats/setting.js'
import { isAddress, isLoopback, isWildcard, type Url } from '../formats/url.js'
import type { Rule } from '../program.js'
import { nameOf } from '../site.js'
import { isFounder, isRunning, lacks, membersOf, peersOf, urlsIn, valueIn } from './member.js'
import type { Member } from './reader.js'

const advertise = 'initial-advertise-peer-urls'
const exits = 'Without data, as at its first start or after a rebuild, this member exits at once.'

const staysOut =
  'The member runs, but never joins the others, so the cluster has one member less than you count on.'

const about = (
  member: Member,
  name: string,
  message: string,
  consequence: string,
  right: string,
): Mistake => ({
  ...placeOfSetting(member.flags.get(name) ?? member),
  message,
  consequence,
  harm: 'cannot-start',
  correction: right.startsWith('#')
    ? [right]
    : [
        '# First compare this with `etcdctl member list`, if the cluster runs. What it shows counts.',
        ...setFlags(member, member.flags.get(name) ?? member, { [name]: right }),
      ],
})

/** Two names, or a name and an address, can stand for the same host. */
const differ = (a: Url, b: Url): boolean =>
  a.scheme !== b.scheme ||
  a.port !== b.port ||
  (a.host !== b.host && [a, b].every(({ host }) => isAddress(host) || host === 'localhost'))

/** The member against its own entry in initial-cluster. */
const entryMistake = (member: Member): Mistake | undefined => {
  const peers = peersOf(member)
  if (peers.length === 0 || peers.some(({ url }) => !url)) return undefined

  const list = peers.map(({ name, url }) => `${name.trim()}=${url?.text}`).join()
  const spaced = peers.find(({ name }) => name !== name.trim())
  if (spaced) {
    return about(
      member,
      'initial-cluster',
      `The space before ${spaced.name.trim()} is a part of its name.`,
      `With this line, ${spaced.name.trim()} does not find itself and exits.`,
      list,
    )
  }

  const owners = new Map<string | undefined, string>()
  for (const { name, url } of peers) {
    const other = owners.get(url?.text)
    if (other) {
      return about(
        member,
        'initial-cluster',
        `${other} and ${name} have the same URL ${url?.text}.`,
        exits,
        '# Give each member the address of its own machine.',
      )
    }

    owners.set(url?.text, name)
  }

  const name = lacks(member, 'name') ? 'default' : valueIn(member, 'name')
  if (name === undefined) return undefined

  const advertised = urlsIn(member, advertise)
  const owner = advertised.map(({ text }) => owners.get(text)).find(Boolean)
  const own = peers.flatMap((peer) => (peer.name === name && peer.url ? peer.url : []))
  if (own.length === 0) {
    return about(
      member,
      'name',
      `initial-cluster has no member with the name "${name}".`,
      exits,
      owner ?? peers[0]?.name ?? '',
    )
  }

  if ((member.flags.get('initial-cluster-state')?.value ?? 'new') !== 'new') return undefined

  const right = own.map(({ text }) => text).join()
  if (owner && owner !== name) {
    return about(
      member,
      advertise,
      `${name} advertises the URL that initial-cluster gives to ${owner}.`,
      exits,
      `# Name this member ${owner}, or give it the address of ${name} everywhere: ${right}`,
    )
  }

  if (
    lacks(member, advertise) &&
    own.every(({ host }) => isAddress(host) && !isLoopback(host)) &&
    !member.flags.has('listen-peer-urls')
  ) {
    return about(
      member,
      advertise,
      `${name} advertises localhost, but initial-cluster has ${right}.`,
      exits,
      right,
    )
  }

  const wrong = advertised.find((url) => own.every((one) => differ(url, one)))
  return (
    wrong &&
    about(
      member,
      advertise,
      `${name} advertises ${wrong.text}, but initial-cluster has ${right}.`,
      exits,
      right,
    )
  )
}

/** Where it listens, against where the others look for it. */
const listenMistake = (member: Member): Mistake | undefined => {
  const [url] = urlsIn(member, advertise)
  const others = peersOf(member).filter(({ name }) => name !== valueIn(member, 'name'))
  const listens = urlsIn(member, 'listen-peer-urls')
  if (
    !url ||
    others.length === 0 ||
    isLoopback(url.host) ||
    (listens.length === 0 && !lacks(member, 'listen-peer-urls'))
  ) {
    return undefined
  }

  const mistake = (message: string): Mistake =>
    about(
      member,
      'listen-peer-urls',
      message,
      staysOut,
      `${url.scheme}://${isAddress(url.host) ? url.host : '0.0.0.0'}:${url.port}`,
    )

  if (listens.every(({ host }) => isLoopback(host))) {
    return mistake(`The member advertises ${url.text}, but listens for peers only on loopback.`)
  }

  const reached = listens.filter(
    ({ host, port }) =>
      port === url.port && (isWildcard(host) || host === url.host || !isAddress(url.host)),
  )
  if (reached.some(({ scheme }) => scheme === url.scheme)) return undefined

  const found = mistake(
    `The member advertises ${url.text}, but listens on ${listens.map(({ text }) => text).join(', ')}.`,
  )
  const isOfOther = listens.some(
    ({ host }) => host !== url.host && others.some((peer) => peer.url?.host === host),
  )
  if (reached.length > 0 || isOfOther) return found

  return {
    ...found,
    harm: undefined,
    consequence:
      'Unless address translation connects the two, the other members cannot reach this one.',
  }
}

const listOf = (member: Member): string =>
  peersOf(member)
    .map(({ name, url }) => `${name.trim()}=${url?.text}`)
    .sort()
    .join()

const tokenOf = (member: Member): string | undefined =>
  lacks(member, 'initial-cluster-token') ? 'etcd-cluster' : valueIn(member, 'initial-cluster-token')

/**
 * Compares founders that list each other. The value that fewer of them have counts as the wrong
 * one.
 */
function* hostMistakes(members: readonly Member[]): Iterable<[Member, Mistake]> {
  const founders = members
    .filter((member) => isFounder(member) && valueIn(member, 'name') && peersOf(member).length > 1)
    .map((member) => ({
      member,
      name: valueIn(member, 'name'),
      own: valueIn(member, advertise) ?? '',
      urls: new Set(
        peersOf(member).flatMap(({ url }) => (url && !isLoopback(url.host) ? url.text : [])),
      ),
      'initial-cluster': listOf(member),
      'initial-cluster-token': tokenOf(member),
    }))

  for (const founder of founders) {
    const { member } = founder
    const related = founders.filter(
      (other) => other !== founder && (other.urls.has(founder.own) || founder.urls.has(other.own)),
    )

    const twin = related.find(
      (other) =>
        other.own === founder.own &&
        other.name === founder.name &&
        other.member.file.host !== member.file.host,
    )

    // Directories can also hold variants for one machine, so a twin counts only where each member
    // has a directory.
    const hosts = new Set([founder, ...related].map((other) => other.member.file.host))
    if (
      twin &&
      !hosts.has(undefined) &&
      hosts.size === founder.urls.size &&
      founders.indexOf(twin) < founders.indexOf(founder)
    ) {
      yield [
        member,
        about(
          member,
          'name',
          `${twin.member.file.host} has the same name and peer URL.`,
          'Only one of the two machines can be this member.',
          "# Use this machine's name and address from initial-cluster.",
        ),
      ]
    }

    const peers = related.filter(
      (other) => other.own !== founder.own && other.name !== founder.name,
    )

    for (const key of ['initial-cluster', 'initial-cluster-token'] as const) {
      const share = (value: string | undefined): number =>
        [founder, ...peers].filter((other) => other[key] === value).length

      const other = founder[key] && peers.find((peer) => peer[key] && peer[key] !== founder[key])
      if (!other || share(other[key]) < share(founder[key])) continue

      yield [
        member,
        about(
          member,
          key,
          `${key} differs from that in ${nameOf(other.member.file)}, so the two compute different cluster IDs.`,
          staysOut,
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
same initial-cluster and token, because the ID of the cluster is a hash of them. Such mistakes come from copying the file of
another member.

A member with data ignores these settings. So for a member that doctor sees running, the finding is a warning: the mistake
shows when the machine is rebuilt.`,
  *check(site) {
    const members = membersOf(site)
    const own = members.flatMap((member): [Member, Mistake][] => {
      const mistake = entryMistake(member) ?? listenMistake(member)
      return mistake ? [[member, mistake]] : []
    })

    for (const [member, mistake] of [...own, ...hostMistakes(members)]) {
      yield isRunning(site, member) && mistake.harm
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
  explanation: `A member without data and with the state existing asks the others for the cluster. If all have that state, none creates it.
Members with data ignore the state, and installers set it after the first start, so this is a warning.`,
  *check(site) {
    const members = membersOf(site).filter(
      (member) => !member.isOfKubeadm && peersOf(member).length > 1,
    )
    const groups = new Map<string, Member[]>()
    for (const member of members) {
      groups.set(listOf(member), [...(groups.get(listOf(member)) ?? []), member])
    }

    for (const group of groups.values()) {
      const [first] = group
      const names = new Set(group.map((member) => valueIn(member, 'name')))
      if (!first || group.some((member) => isFounder(member) || isRunning(site, member))) continue
      if (!peersOf(first).every(({ name }) => names.has(name))) continue

      yield {
        ...placeOfSetting(first.flags.get('initial-cluster-state') ?? first),
        message: 'All members have the state existing.',
        consequence: 'Unless the members already have data, each of them exits at its start.',
        correction: [
          firstConfirm(
            'etcdctl member list',
            'finds no cluster, and use this only for the first start',
            'an empty member founds a second one',
          ),
          written(first, 'initial-cluster-state', 'new'),
        ],
      }
    }
  },
}
