import type { Cluster } from '../../model/cluster.js'
import { type CertificateAuthorities, signingFiles, trustedBy } from '../../pki/authorities.js'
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

/** Nothing in the host cluster renews them. */
const lasting = (subject: Subject): Subject => ({ ...subject, lasting: true })

/** Certificates for etcd: from the members' own CA, or those of the user. */
const etcdFiles = async (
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

  const pair = await leaves.get('hosted/apiserver-etcd-client', lasting(etcdClientSubject(cluster)))
  return {
    'etcd-ca.crt': trustedBy(cas.certificates['etcd/ca']),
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
  const served = await Promise.all(
    Object.entries(controlPlaneSubjects(cluster)).map(async ([name, subject]) => {
      const pair = await leaves.get(`hosted/${name}`, lasting(subject))
      return [
        [`${name}.crt`, pair.cert],
        [`${name}.key`, pair.key],
      ]
    }),
  )

  const kubeconfig = async (file: string): Promise<string> => {
    const subject = kubeconfigSubjects[file]
    if (!subject) throw new Error(`no subject for ${file}`)

    const credentials = await leaves.get(`hosted/${file}`, lasting(subject))
    return renderKubeconfig(cluster.name, hostedApiUrl(cluster), trustedBy(ca), {
      name: subject.commonName,
      credentials,
    })
  }

  return {
    'kube-apiserver': {
      ...(Object.fromEntries(served.flat()) as Record<string, string>),
      ...(await etcdFiles(cluster, cas, leaves)),
      'ca.crt': trustedBy(ca),
      'front-proxy-ca.crt': trustedBy(frontProxy),
      'sa.pub': serviceAccount.pub,
      'sa.key': serviceAccount.key,
    },
    'kube-controller-manager': {
      'ca.crt': trustedBy(ca),
      'signing-ca.crt': ca.cert,
      'ca.key': signingFiles(ca).key,
      'front-proxy-ca.crt': trustedBy(frontProxy),
      'sa.key': serviceAccount.key,
      'controller-manager.conf': await kubeconfig('controller-manager.conf'),
    },
    'kube-scheduler': { 'scheduler.conf': await kubeconfig('scheduler.conf') },
  }
}
