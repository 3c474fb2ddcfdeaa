import { processOf } from '../../model/survey.js'
import { known } from '../formats/setting.js'
import { type Url, urlOf, urlsOf } from '../formats/url.js'
import type { Site } from '../program.js'
import { etcdReader, type Member } from './reader.js'

export const membersOf = (site: Site): Member[] => site.read(etcdReader).map(({ config }) => config)

export const valueIn = (member: Member, name: string): string | undefined =>
  known(member.flags.get(name))?.value

export const urlsIn = (member: Member, name: string): Url[] => urlsOf(valueIn(member, name))

/** The setting is known to be absent. */
export const lacks = (member: Member, name: string): boolean =>
  member.isComplete && !member.flags.has(name)

export interface Peer {
  name: string
  url: Url | undefined
}

/** Parses the value of initial-cluster. A member with several URLs has one entry for each. */
export const peersIn = (list: string | undefined): Peer[] =>
  (list ?? '')
    .split(',')
    .filter(Boolean)
    .map((entry) => {
      const separator = entry.indexOf('=')
      return separator < 0
        ? { name: entry, url: undefined }
        : { name: entry.slice(0, separator), url: urlOf(entry.slice(separator + 1)) }
    })

export const peersOf = (member: Member): Peer[] => peersIn(valueIn(member, 'initial-cluster'))

/** True if the member bootstraps the cluster, so that its initial-cluster lists all members. */
export const isFounder = (member: Member): boolean =>
  !member.isManagedByKubeadm &&
  (member.flags.get('initial-cluster-state')?.value ?? 'new') !== 'existing'

/** A running member has data, so etcd ignores its `initial-*` settings. */
export const isRunning = ({ discovery }: Site, { file }: Member): boolean =>
  discovery.hosts.some((host) => host.name === file.host && processOf(host, 'etcd'))
