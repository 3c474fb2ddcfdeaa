import { posix } from 'node:path'
import { versionOfProgram } from '../../../bundle/pins.js'
import { etcdPartOf } from '../../../config/etcd-versions.js'
import type { ExternalEtcd } from '../../../model/cluster.js'
import { pkiDir } from '../../../model/managed-file.js'
import { defaultEtcdMinor, type EtcdMinor, etcdMinors } from '../../../model/settings/etcd.js'
import { programOf, textOf } from '../../../model/survey.js'
import { etcdPeerUrl } from '../../../render/etcd.js'
import type { Draft } from './draft.js'
import { fileOfFlag } from './flag-files.js'
import { flagOf, type Manifest } from './manifest.js'

/** The first one with /livez and /readyz. */
const oldest = '3.5.11'

const compare = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true })
const minorOf = (version: string): string => version.split('.').slice(0, 2).join('.')

export interface StackedEtcd {
  /** Undefined for the default. */
  version: EtcdMinor | undefined
  /** That of the members if it is newer than quorate's, because etcd never goes back. */
  image: string | undefined
}

/** Checks the members on the control planes. */
export const stackedEtcd = (
  { discovery, obstacles }: Draft,
  manifests: readonly Manifest[],
): StackedEtcd => {
  const newestMinor = etcdMinors.at(-1) ?? ''
  const members = discovery.etcd?.find((one) => one.members)?.members ?? []
  for (const { name, peerUrls, isLearner } of members) {
    const machine = manifests.find(({ host }) => host.name === name)?.host.machine
    if (machine && peerUrls.join() === etcdPeerUrl(machine) && !isLearner) continue

    const what = `the etcd member ${name || '(not started)'} at ${peerUrls.join(', ')} is a learner, or does not have the name and the address of a control plane`
    obstacles.push({
      what,
      next: 'remove the member with etcdctl, or join its machine again with kubeadm',
    })
  }

  for (const { host } of manifests) {
    const usual = [
      host.name,
      host.machine.address,
      'localhost',
      '127.0.0.1',
      '::1',
      '0:0:0:0:0:0:0:1',
    ]

    const names = host.live.certificates.flatMap(({ path, names }) =>
      /\/pki\/etcd\/(server|peer)\.crt$/.test(path) ? names : [],
    )
    const further = [...new Set(names)].filter((name) => !usual.includes(name)).join(', ')
    const next =
      'let its clients use the addresses of the members, and issue server.crt and peer.crt again without serverCertSANs and peerCertSANs'

    if (further) {
      obstacles.push({
        machine: host.name,
        what: `the certificates of etcd are also valid for ${further}, and quorate's would not be`,
        next,
      })
    }
  }

  const versions = manifests.flatMap(({ host: { name: machine }, container: { image = '' } }) => {
    const facts = discovery.etcd?.find((one) => one.machine === machine)
    const version = facts?.version

    const refuse = (what: string, next: string): [] => {
      obstacles.push({ machine, what, next })
      return []
    }

    if (!version) {
      return refuse(
        `its etcd member does not answer${facts?.error ? `: ${facts.error}` : ''}`,
        'repair the member',
      )
    }

    if (compare(version, oldest) < 0) {
      return refuse(
        `it runs etcd ${version}, and quorate continues from ${oldest}`,
        `update etcd to ${oldest} or later`,
      )
    }

    if (compare(minorOf(version), newestMinor) > 0) {
      return refuse(
        `it runs etcd ${version}, and quorate operates etcd up to ${newestMinor}`,
        'quorate adopt --observe checks it, drills it and saves backups',
      )
    }

    return [{ version, image }]
  })

  const newest = versions.sort((a, b) => compare(a.version, b.version)).at(-1)
  const minor =
    etcdMinors.find((candidate) => candidate === minorOf(newest?.version ?? '')) ?? defaultEtcdMinor
  const isNewer =
    newest && compare(newest.version, versionOfProgram('etcd', etcdPartOf(minor)) ?? '') > 0

  return {
    version: minor === defaultEtcdMinor ? undefined : minor,
    image: isNewer ? newest.image.replace(/@.*/, '') : undefined,
  }
}

/** An etcd that is no static pod of the control planes stays the owner's. */
export const ownersEtcd = (
  draft: Draft,
  apiServers: readonly Manifest[],
): Partial<ExternalEtcd> => {
  const [first] = apiServers
  const endpoints = [
    ...new Set(apiServers.flatMap((server) => flagOf(server, 'etcd-servers')?.split(',') ?? [])),
  ]

  const copy = (flag: string, name: string): string => {
    const [path, text] = [
      posix.join(draft.folders.secret, name),
      first && textOf(first.host, fileOfFlag(first, flag)),
    ]
    if (text) {
      draft.files.push({ path, text })
    } else {
      draft.obstacles.push({
        what: `kube-apiserver has no readable --${flag}, and quorate uses etcd only with TLS`,
        next: 'give etcd and its clients certificates',
      })
    }

    return path
  }

  if (endpoints.some((endpoint) => /\/\/(127\.|localhost)/.test(endpoint))) {
    draft.obstacles.push({
      what: 'kube-apiserver reaches your own etcd on loopback, which leads elsewhere on every machine',
      next: 'write the addresses of all members in --etcd-servers',
    })
  }

  for (const host of draft.hosts.filter(
    (candidate) => programOf(candidate, 'kubelet') && programOf(candidate, 'etcd')?.unit,
  )) {
    const refuse = (what: string, next: string): void =>
      void draft.obstacles.push({ machine: host.name, what, next })

    if (programOf(host, 'etcd')?.executable.startsWith('/usr/local/bin/')) {
      refuse(
        'your etcd is in /usr/local/bin, where quorate installs its own',
        'move it to another directory, and name that in its unit',
      )
    }

    if (host.live.digests[`${pkiDir}/etcd/peer.crt`]) {
      refuse(
        `your etcd has its certificates in ${pkiDir}/etcd, so the removal of this machine would delete them and its data`,
        'move the certificates of the member to another directory',
      )
    }
  }

  const prefix = flagOf(first, 'etcd-prefix')
  draft.notes.push(
    'etcd is no static pod of the control planes, so it stays yours: quorate neither changes nor restores it.',
  )

  return {
    endpoints,
    ...(prefix ? { prefix } : {}),
    caFile: copy('etcd-cafile', 'etcd-ca.crt'),
    certFile: copy('etcd-certfile', 'etcd-client.crt'),
    keyFile: copy('etcd-keyfile', 'etcd-client.key'),
  }
}
