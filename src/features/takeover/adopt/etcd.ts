// Derives `spec.etcd` from a kubeadm cluster's stacked or external etcd, for `quorate adopt`.
// Anything unsupported is added to the draft as an obstacle, which stops the adoption.

import { posix } from 'node:path'
import { compareVersions, isNewerVersion, isOlderVersion } from '../../../base/version.js'
import { completeVersions } from '../../../config/component-versions.js'
import type { ExternalEtcd } from '../../../model/cluster.js'
import { findConfiguredProcess, findHostFileText } from '../../../model/discovery.js'
import { pkiDir } from '../../../model/managed-file.js'
import { defaultEtcdMinor, type EtcdMinor, etcdMinors } from '../../../model/settings/etcd.js'
import { etcdPeerUrl } from '../../../render/etcd.js'
import type { Draft } from './draft.js'
import { findFlagFilePath } from './flag-files.js'
import { getManifestFlag, type Manifest } from './manifest.js'

/** The first etcd version with /livez and /readyz. */
const oldestSupported = '3.5.11'

const toMinor = (version: string): string => version.split('.').slice(0, 2).join('.')

export interface StackedEtcd {
  /** Undefined for the default. */
  version: EtcdMinor | undefined
  /** The members' image if it is newer than quorate's, because etcd is never downgraded. */
  image: string | undefined
}

/** Every member must vote, and have the name and address of a control plane. */
const checkMembership = ({ discovery, obstacles }: Draft, manifests: readonly Manifest[]): void => {
  const members = discovery.etcd?.find((memberFacts) => memberFacts.members)?.members ?? []
  for (const { name, peerUrls, isLearner } of members) {
    const machine = manifests.find(({ host }) => host.name === name)?.host.machine
    if (machine && peerUrls.join() === etcdPeerUrl(machine) && !isLearner) continue

    const description = `the etcd member ${name || '(not started)'} at ${peerUrls.join(', ')} is a learner, or does not have the name and the address of a control plane`
    obstacles.push({
      what: description,
      next: 'remove the member with etcdctl, or join its machine again with kubeadm',
    })
  }
}

/** Reports custom SANs, because the etcd certificates that quorate issues would drop them. */
const checkCertificateNames = ({ obstacles }: Draft, manifests: readonly Manifest[]): void => {
  for (const { host } of manifests) {
    const defaultNames = [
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
    const extraNames = [...new Set(names)].filter((name) => !defaultNames.includes(name)).join(', ')
    const hint =
      'let its clients use the addresses of the members, and issue server.crt and peer.crt again without serverCertSANs and peerCertSANs'

    if (extraNames) {
      obstacles.push({
        machine: host.name,
        what: `the certificates of etcd are also valid for ${extraNames}, and quorate's would not be`,
        next: hint,
      })
    }
  }
}

/** Checks the etcd members on the control planes, and derives the etcd version to run. */
export const deriveStackedEtcd = (draft: Draft, manifests: readonly Manifest[]): StackedEtcd => {
  checkMembership(draft, manifests)
  checkCertificateNames(draft, manifests)

  const { discovery, obstacles } = draft
  const newestMinor = etcdMinors.at(-1) ?? ''
  const versions = manifests.flatMap(({ host: { name: machine }, container: { image = '' } }) => {
    const facts = discovery.etcd?.find((memberFacts) => memberFacts.machine === machine)
    const version = facts?.version

    const refuse = (description: string, hint: string): [] => {
      obstacles.push({ machine, what: description, next: hint })
      return []
    }

    if (!version) {
      return refuse(
        `its etcd member does not respond${facts?.error ? `: ${facts.error}` : ''}`,
        'repair the member',
      )
    }

    if (isOlderVersion(version, oldestSupported)) {
      return refuse(
        `it runs etcd ${version}, and quorate continues from ${oldestSupported}`,
        `update etcd to ${oldestSupported} or later`,
      )
    }

    if (isNewerVersion(toMinor(version), newestMinor)) {
      return refuse(
        `it runs etcd ${version}, and quorate operates etcd up to ${newestMinor}`,
        'quorate adopt --observe checks it, drills it and saves backups',
      )
    }

    return [{ version, image }]
  })

  const newest = versions.sort((a, b) => compareVersions(a.version, b.version)).at(-1)
  const minor =
    etcdMinors.find((candidate) => candidate === toMinor(newest?.version ?? '')) ?? defaultEtcdMinor
  const isNewer = newest && isNewerVersion(newest.version, completeVersions({}, minor).etcd)

  return {
    version: minor === defaultEtcdMinor ? undefined : minor,
    image: isNewer ? newest.image.replace(/@.*/, '') : undefined,
  }
}

/**
 * Derives `spec.etcd.external`. The user continues to manage an etcd that does not run as static
 * pods on the control planes.
 */
export const deriveExternalEtcd = (
  draft: Draft,
  apiServers: readonly Manifest[],
): Partial<ExternalEtcd> => {
  const [first] = apiServers
  const endpoints = [
    ...new Set(
      apiServers.flatMap((server) => getManifestFlag(server, 'etcd-servers')?.split(',') ?? []),
    ),
  ]

  const copyFlagFile = (flag: string, name: string): string => {
    const path = posix.join(draft.directories.secret, name)
    const text = first && findHostFileText(first.host, findFlagFilePath(first, flag))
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

  const nodesWithEtcdUnit = draft.hosts.filter(
    (host) => findConfiguredProcess(host, 'kubelet') && findConfiguredProcess(host, 'etcd')?.unit,
  )
  for (const host of nodesWithEtcdUnit) {
    const refuse = (description: string, hint: string): void =>
      void draft.obstacles.push({ machine: host.name, what: description, next: hint })

    if (findConfiguredProcess(host, 'etcd')?.executable.startsWith('/usr/local/bin/')) {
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

  const prefix = getManifestFlag(first, 'etcd-prefix')
  draft.notes.push(
    'etcd is no static pod of the control planes, so it stays yours: quorate neither changes nor restores it.',
  )

  return {
    endpoints,
    ...(prefix ? { prefix } : {}),
    caFile: copyFlagFile('etcd-cafile', 'etcd-ca.crt'),
    certFile: copyFlagFile('etcd-certfile', 'etcd-client.crt'),
    keyFile: copyFlagFile('etcd-keyfile', 'etcd-client.key'),
  }
}
