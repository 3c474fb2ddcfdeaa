// The certificates, keys and kubeconfigs of a control plane that runs as pods in a host cluster.

import type { Cluster } from '../../model/cluster.js'
import { type CertificateAuthorities, getSigningFiles, getTrustBundle } from '../../pki/cas.js'
import { renderKubeconfig } from '../../pki/kubeconfig.js'
import type { Leaves } from '../../pki/leaves.js'
import {
  controlPlaneSubjects,
  etcdClientSubject,
  kubeconfigSubjects,
  type Subject,
} from '../../pki/subjects.js'
import { userEtcdTls } from '../../pki/user-etcd.js'
import { type HostedSecrets, hostedApiUrl } from './render/names.js'

/**
 * Certificates of a hosted control plane are long-lived, because nothing in the host cluster renews
 * them.
 */
const toLongLived = (subject: Subject): Subject => ({ ...subject, lastsAsLongAsCa: true })

/** The API server's etcd credentials: issued by the etcd CA, or the user's for external etcd. */
const getEtcdClientFiles = async (
  cluster: Cluster,
  cas: CertificateAuthorities,
  leaves: Leaves,
): Promise<Record<string, string>> => {
  const { external } = cluster.etcd
  if (external) {
    const { ca, cert, key } = await userEtcdTls(external)
    return {
      'etcd-ca.crt': ca,
      'apiserver-etcd-client.crt': cert,
      'apiserver-etcd-client.key': key,
    }
  }

  const pair = await leaves.get(
    'hosted/apiserver-etcd-client',
    toLongLived(etcdClientSubject(cluster)),
  )
  return {
    'etcd-ca.crt': getTrustBundle(cas.certificates['etcd/ca']),
    'apiserver-etcd-client.crt': pair.cert,
    'apiserver-etcd-client.key': pair.key,
  }
}

/**
 * Files for each component of a hosted control plane, by file name. Other components cannot read
 * them. Throws external-etcd-credentials-unreadable for the user's etcd files.
 */
export const hostedSecrets = async (
  cluster: Cluster,
  cas: CertificateAuthorities,
  leaves: Leaves,
): Promise<HostedSecrets> => {
  const { ca, 'front-proxy-ca': frontProxy } = cas.certificates
  const { serviceAccount } = cas
  const apiServerKeyPairs = await Promise.all(
    Object.entries(controlPlaneSubjects(cluster)).map(async ([name, subject]) => {
      const pair = await leaves.get(`hosted/${name}`, toLongLived(subject))
      return [
        [`${name}.crt`, pair.cert],
        [`${name}.key`, pair.key],
      ]
    }),
  )

  const issueKubeconfig = async (file: string): Promise<string> => {
    const subject = kubeconfigSubjects[file]
    if (!subject) throw new Error(`no subject for ${file}`)

    const credentials = await leaves.get(`hosted/${file}`, toLongLived(subject))
    return renderKubeconfig(cluster.name, hostedApiUrl(cluster), getTrustBundle(ca), {
      name: subject.commonName,
      credentials,
    })
  }

  return {
    'kube-apiserver': {
      ...(Object.fromEntries(apiServerKeyPairs.flat()) as Record<string, string>),
      ...(await getEtcdClientFiles(cluster, cas, leaves)),
      'ca.crt': getTrustBundle(ca),
      'front-proxy-ca.crt': getTrustBundle(frontProxy),
      'sa.pub': serviceAccount.pub,
      'sa.key': serviceAccount.key,
    },
    'kube-controller-manager': {
      'ca.crt': getTrustBundle(ca),
      'signing-ca.crt': ca.cert,
      'ca.key': getSigningFiles(ca).key,
      'front-proxy-ca.crt': getTrustBundle(frontProxy),
      'sa.key': serviceAccount.key,
      'controller-manager.conf': await issueKubeconfig('controller-manager.conf'),
    },
    'kube-scheduler': { 'scheduler.conf': await issueKubeconfig('scheduler.conf') },
  }
}
