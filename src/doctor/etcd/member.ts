import { findRunningProcess } from '../../model/discovery.js'
import type { Site } from '../analyzer.js'
import { unlessPlaceholder } from '../formats/setting.js'
import { parseLenientUrl, parseUrlList, type Url } from '../formats/url.js'
import { etcdReader, type MemberConfig } from './reader.js'

export const listConfiguredMembers = (site: Site): MemberConfig[] =>
  site.read(etcdReader).map(({ config }) => config)

export const getMemberValue = (member: MemberConfig, name: string): string | undefined =>
  unlessPlaceholder(member.flags.get(name))?.value

export const getMemberUrls = (member: MemberConfig, name: string): Url[] =>
  parseUrlList(getMemberValue(member, name))

/** The setting is known to be absent. */
export const isFlagUnset = (member: MemberConfig, name: string): boolean =>
  member.isComplete && !member.flags.has(name)

export interface Peer {
  name: string
  url: Url | undefined
}

/** Parses the value of initial-cluster. A member with several URLs has one entry for each. */
export const parseInitialCluster = (list: string | undefined): Peer[] =>
  (list ?? '')
    .split(',')
    .filter(Boolean)
    .map((entry) => {
      const separator = entry.indexOf('=')
      return separator < 0
        ? { name: entry, url: undefined }
        : { name: entry.slice(0, separator), url: parseLenientUrl(entry.slice(separator + 1)) }
    })

export const getInitialPeers = (member: MemberConfig): Peer[] =>
  parseInitialCluster(getMemberValue(member, 'initial-cluster'))

/** True if the member bootstraps the cluster, so that its initial-cluster lists all members. */
export const isFoundingMember = (member: MemberConfig): boolean =>
  !member.isManagedByKubeadm &&
  (member.flags.get('initial-cluster-state')?.value ?? 'new') !== 'existing'

/** A running member has data, so etcd ignores its `initial-*` settings. */
export const isMemberRunning = ({ discovery }: Site, { file }: MemberConfig): boolean =>
  discovery.hosts.some((host) => host.name === file.host && findRunningProcess(host, 'etcd'))
