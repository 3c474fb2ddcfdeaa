import { splitPemBlocks } from '../base/pem.js'
import { type Cluster, hasEtcdPod, type MachineSpec } from '../model/cluster.js'
import {
  kubeletKubeconfig,
  type ManagedFile,
  pkiDir,
  signingCaPath,
} from '../model/managed-file.js'
import { getProxyKind } from '../model/proxy.js'
import { backupRecipientPath } from '../render/backup.js'
import { apiServerUrl, getProxyBinding, kubeletServerUrl } from '../render/endpoint.js'
import { identityFile } from '../render/identity.js'
import { renderFilesPatch } from '../render/kubeadm.js'
import { deriveBackupKey } from './backup-key.js'
import { backupServerFiles } from './backup-server.js'
import {
  type CaName,
  type CertificateAuthorities,
  crossSignedName,
  getSigningFiles,
  getTrustBundle,
  previousBackupKeysName,
} from './cas.js'
import { renderKubeconfig } from './kubeconfig.js'
import type { Leaves } from './leaves.js'
import type { TlsMaterial } from './pki.js'
import {
  controlPlaneSubjects,
  etcdClientSubject,
  etcdSubjects,
  kubeconfigSubjects,
  kubeletSubjects,
  leaseHolderSubjects,
  type Subject,
} from './subjects.js'
import { userEtcdTls } from './user-etcd.js'

const kubeletDir = '/var/lib/kubelet/pki'
/**
 * haproxy verifies API servers with this copy. It is the only certificate on a dedicated balancer.
 */
export const haproxyCaPath = '/etc/haproxy/ca.crt'
/**
 * kubelet renews its client certificate and changes the link. quorate writes only the first
 * certificate and never the target of the link.
 */
export const kubeletClientLink = `${kubeletDir}/kubelet-client-current.pem`
export const kubeletClientIssued = `${kubeletDir}/kubelet-client-issued.pem`

const publicFile = (path: string, content: string): ManagedFile => ({ path, content, mode: 0o644 })
const secretFile = (path: string, content: string): ManagedFile => ({ path, content, mode: 0o600 })

const userEtcdFiles = ({ ca, cert, key }: TlsMaterial): ManagedFile[] => [
  publicFile(`${pkiDir}/etcd/ca.crt`, ca),
  publicFile(`${pkiDir}/apiserver-etcd-client.crt`, cert),
  secretFile(`${pkiDir}/apiserver-etcd-client.key`, key),
]

/** Patches that restart the control plane components when the CAs that they trust change. */
const staticPodPatches = (
  machine: MachineSpec,
  { certificates, serviceAccount }: CertificateAuthorities,
  etcdCa: string,
): ManagedFile[] => {
  const ca = getTrustBundle(certificates.ca)
  const [signingKey] = splitPemBlocks(serviceAccount.pub)
  return [
    ...(hasEtcdPod(machine) ? [renderFilesPatch('etcd', [etcdCa])] : []),
    // The signing CA is listed too, to force a restart. Otherwise the API server notices its new
    // kubelet client certificate only after minutes, when kubelets may no longer trust the old one.
    renderFilesPatch('kube-apiserver', [ca, certificates.ca.cert, etcdCa, serviceAccount.pub]),
    renderFilesPatch('kube-controller-manager', [ca, signingKey]),
  ]
}

/**
 * Every certificate, key and kubeconfig for the roles of one machine, with kubeadm's paths and
 * contents.
 */
export const renderPkiFiles = async (
  cluster: Cluster,
  machine: MachineSpec,
  cas: CertificateAuthorities,
  leaves: Leaves,
): Promise<ManagedFile[]> => {
  const hasRole = (role: MachineSpec['roles'][number]): boolean => machine.roles.includes(role)
  const isControlPlane = hasRole('control-plane')
  const isNode = isControlPlane || hasRole('worker')
  const isEtcdMember = hasRole('etcd') && !cluster.etcd.external
  const { certificates, crossSigned, previousBackupKeys, serviceAccount } = cas
  const ca = getTrustBundle(certificates.ca)
  const userEtcd =
    isControlPlane && cluster.etcd.external ? await userEtcdTls(cluster.etcd.external) : undefined

  const caFiles = (name: CaName, withKey: boolean): ManagedFile[] => {
    if (!withKey) return [publicFile(`${pkiDir}/${name}.crt`, getTrustBundle(certificates[name]))]
    const { cert, key } = getSigningFiles(certificates[name])
    return [publicFile(`${pkiDir}/${name}.crt`, cert), secretFile(`${pkiDir}/${name}.key`, key)]
  }

  /** etcd reads this certificate only at start. As a static pod, it is restarted by a patch. */
  const etcdCaFiles = (): ManagedFile[] =>
    caFiles('etcd/ca', isControlPlane).map((file) =>
      isEtcdMember && !isControlPlane && file.path.endsWith('.crt')
        ? { ...file, unit: 'etcd.service' }
        : file,
    )

  const leafFiles = async (subjects: Record<string, Subject>): Promise<ManagedFile[]> => {
    const files = await Promise.all(
      Object.entries(subjects).map(async ([name, subject]) => {
        const pair = await leaves.get(`${machine.name}/${name}`, subject)
        const chain = name === 'apiserver' ? crossSigned : ''
        return [
          publicFile(`${pkiDir}/${name}.crt`, pair.cert + chain),
          secretFile(`${pkiDir}/${name}.key`, pair.key),
        ]
      }),
    )

    return files.flat()
  }

  const kubeconfigFiles = (): Promise<ManagedFile[]> =>
    Promise.all(
      Object.entries(kubeconfigSubjects).map(async ([name, subject]) => {
        const credentials = await leaves.get(`${machine.name}/${name}`, subject)
        const user = { name: subject.commonName, credentials }
        return secretFile(
          `/etc/kubernetes/${name}`,
          renderKubeconfig(cluster.name, apiServerUrl(machine), ca, user),
        )
      }),
    )

  const kubeletFiles = async (): Promise<ManagedFile[]> => {
    const subjects = kubeletSubjects(machine)
    const [client, server] = await Promise.all([
      leaves.get(`${machine.name}/kubelet-client`, subjects.client),
      leaves.get(`${machine.name}/kubelet`, subjects.server),
    ])
    const user = { name: subjects.client.commonName, credentials: { file: kubeletClientLink } }
    const unit = { unit: 'kubelet.service' }

    return [
      {
        ...secretFile(
          kubeletKubeconfig,
          renderKubeconfig(cluster.name, kubeletServerUrl(cluster, machine), ca, user),
        ),
        ...unit,
      },
      { ...secretFile(kubeletClientIssued, client.cert + client.key), ...unit },
      // A kubelet that was kept from a kubeadm cluster continues with its own serving certificate.
      ...(machine.keep
        ? []
        : [
            { ...publicFile(`${kubeletDir}/kubelet.crt`, server.cert), ...unit },
            { ...secretFile(`${kubeletDir}/kubelet.key`, server.key), ...unit },
          ]),
    ]
  }

  const signingKeyFiles = (): ManagedFile[] => [
    publicFile(signingCaPath, certificates.ca.cert),
    ...(crossSigned ? [publicFile(`${pkiDir}/${crossSignedName}`, crossSigned)] : []),
    ...(previousBackupKeys
      ? [secretFile(`${pkiDir}/${previousBackupKeysName}`, previousBackupKeys)]
      : []),
    secretFile(`${pkiDir}/sa.key`, serviceAccount.key),
    secretFile(`${pkiDir}/sa.pub`, serviceAccount.pub),
  ]

  const usesManagedEtcd = isControlPlane && !cluster.etcd.external
  const fileGroups = await Promise.all([
    [identityFile(cluster, certificates.ca.cert)],
    isNode ? caFiles('ca', isControlPlane) : [],
    isControlPlane ? caFiles('front-proxy-ca', true) : [],
    isControlPlane ? signingKeyFiles() : [],
    isControlPlane
      ? staticPodPatches(machine, cas, userEtcd?.ca ?? getTrustBundle(certificates['etcd/ca']))
      : [],
    isControlPlane
      ? leafFiles({ ...controlPlaneSubjects(cluster), ...leaseHolderSubjects(machine) })
      : [],
    isControlPlane ? kubeconfigFiles() : [],
    isNode ? kubeletFiles() : [],
    isEtcdMember || usesManagedEtcd ? etcdCaFiles() : [],
    isEtcdMember ? leafFiles(etcdSubjects(machine)) : [],
    usesManagedEtcd ? leafFiles({ 'apiserver-etcd-client': etcdClientSubject(cluster) }) : [],
    userEtcd ? userEtcdFiles(userEtcd) : [],
    isControlPlane ? backupServerFiles(cluster) : [],
    isControlPlane && cluster.backup
      ? [publicFile(backupRecipientPath, `${deriveBackupKey(certificates.ca.key).recipient}\n`)]
      : [],
    getProxyBinding(cluster, machine) && getProxyKind(cluster) === 'haproxy'
      ? [{ ...publicFile(haproxyCaPath, ca), unit: 'haproxy.service', action: 'reload' as const }]
      : [],
  ])

  return fileGroups.flat().sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0))
}
