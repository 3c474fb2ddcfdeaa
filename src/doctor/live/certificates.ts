// Doctor rules for the certificates of a running cluster: expiry, and missing subject alternative
// names.

import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { groupBy } from '../../base/group-by.js'
import { looksLikeLoopback } from '../../base/host.js'
import { findKubeconfigServer } from '../../client/kubeconfig.js'
import {
  type DiscoveredCertificate,
  type DiscoveredHost,
  type Discovery,
  findConfiguredProcess,
  findHostFileText,
} from '../../model/discovery.js'
import type { Rule } from '../analyzer.js'
import { findApiServerOnHost, findSoleApiServer, hasLiveHosts } from './topology.js'

const dayMs = 86_400_000
const adminKubeconfig = '/etc/kubernetes/admin.conf'

/**
 * Skips files that nothing uses, which may be old copies. If a file holds several CAs, the last to
 * expire counts.
 */
const listCertificatesInUse = (host: DiscoveredHost): DiscoveredCertificate[] => {
  const { processes = [], stopped = [], certificates = [] } = host.live ?? {}
  const referencedPaths = [...processes, ...stopped].flatMap(({ paths }) =>
    Object.entries(paths).flatMap(([flag, path]) => (flag.startsWith('bootstrap') ? [] : path)),
  )

  const isUsed = ({ path }: DiscoveredCertificate): boolean =>
    path === adminKubeconfig ||
    referencedPaths.some(
      (referencedPath) =>
        referencedPath === path ||
        (findKubeconfigServer(findHostFileText(host, referencedPath)) &&
          findHostFileText(host, referencedPath)?.includes(path)),
    )

  const sorted = certificates.filter(isUsed).sort((a, b) => a.notAfterMs - b.notAfterMs)
  return [...new Map(sorted.map((certificate) => [certificate.path, certificate])).values()]
}

/**
 * True in the last 30 days (180 for a CA), but only within the last 10% of the lifetime, because
 * automatic renewal happens before that.
 */
const isNearExpiry = (
  { pem, notAfterMs, isAuthority }: DiscoveredCertificate,
  nowMs: number,
): boolean => {
  const lifetimeMs = notAfterMs - Date.parse(new X509Certificate(pem).validFrom)
  return notAfterMs - nowMs < Math.min((isAuthority ? 180 : 30) * dayMs, lifetimeMs / 10)
}

const suggestRenewal = (certificateGroup: readonly DiscoveredCertificate[]): string[] => {
  if (certificateGroup.some(({ isAuthority }) => isAuthority)) {
    return ['# Issue the CA again with the same key, and copy it to all hosts and kubeconfigs.']
  }

  const isManagedByKubeadm = certificateGroup.some(
    ({ path }) =>
      /^\/etc\/kubernetes\/(pki\/|[^/]+\.conf$)|^https:/.test(path) &&
      !path.includes('kubelet.conf'),
  )
  if (!isManagedByKubeadm) {
    return ['# Issue them again, and restart their components.']
  }

  return [
    'kubeadm certs renew all',
    '# Then restart the static pods, on one control plane after another.',
  ]
}

export const certificateExpiryRule: Rule = {
  id: 'cluster/certificate-ends',
  title: 'A certificate has expired, or will soon',
  explanation: `kubeadm issues certificates for one year and renews them only in an upgrade. Those of all control planes were issued on the
same day, so they expire together, and redundancy does not help. Doctor warns 30 days before expiry, and 180 days before
that of a CA. It looks only at files that a component uses.`,
  *check({ discovery: { hosts, api } }) {
    const nowMs = Date.now()
    const fromApi =
      !hasLiveHosts({ hosts }) && api?.certificate
        ? [{ name: undefined, certificates: [api.certificate] }]
        : []
    const fromHosts = hosts.map((host) => ({
      name: host.name,
      certificates: listCertificatesInUse(host),
    }))

    for (const { name, certificates } of [...fromHosts, ...fromApi]) {
      const expiringCertificates = certificates.filter((certificate) =>
        isNearExpiry(certificate, nowMs),
      )
      for (const [hasExpired, certificateGroup] of groupBy(
        expiringCertificates,
        ({ notAfterMs }) => notAfterMs < nowMs,
      )) {
        const day = new Date(Math.min(...certificateGroup.map(({ notAfterMs }) => notAfterMs)))
          .toISOString()
          .slice(0, 10)
        const isOnlyAdmin = certificateGroup.every(({ path }) => path === adminKubeconfig)
        const affectedClients = isOnlyAdmin ? 'this kubeconfig' : 'the components that use them'

        yield {
          host: name,
          message: `Certificates ${hasExpired ? 'have expired since' : 'expire from'} ${day}: ${certificateGroup.map(({ path }) => path).join(', ')}.`,
          consequence: hasExpired
            ? `New connections of ${affectedClients} are refused.`
            : `From that day on, new connections of ${affectedClients} are refused.`,
          ...(hasExpired && !isOnlyAdmin ? { harm: 'cuts-normal-use' as const } : {}),
          correction: suggestRenewal(certificateGroup),
        }
      }
    }
  },
}

/** Lists the names and addresses that every API server's certificate must include. */
const listSharedNames = (discovery: Discovery): string[] => {
  const { endpoint, hosts, api } = discovery
  const loopbackNames = hosts.flatMap((host) => {
    const text = findHostFileText(host, findConfiguredProcess(host, 'kubelet')?.paths.kubeconfig)
    const server =
      text?.includes('tls-server-name') || findApiServerOnHost(host)
        ? undefined
        : findKubeconfigServer(text)
    return server && looksLikeLoopback(server.host) ? [server.host] : []
  })

  // The only Service read from the default namespace is `kubernetes`.
  const serviceIp = api?.services?.find(({ metadata }) => metadata.namespace === 'default')?.spec
    ?.clusterIP
  const endpointNames = endpoint && !findSoleApiServer(discovery, endpoint) ? [endpoint.host] : []

  return [...new Set([endpointNames, loopbackNames, serviceIp ?? []].flat())]
}

export const certificateMissingName: Rule = {
  id: 'cluster/certificate-lacks-name',
  title: "An API server's certificate is missing the name of the endpoint",
  explanation: `The load balancer passes TLS through, so every API server must have the name or address of the endpoint in its certificate,
and the address of the Service kubernetes. Clients reject a server without them. The health check does not, so
the load balancer keeps using it.`,
  *check({ discovery }) {
    const names = listSharedNames(discovery)
    for (const host of discovery.hosts) {
      const server = findConfiguredProcess(host, 'kube-apiserver')
      const servingCertificate = host.live?.certificates.find(
        ({ path }) => path === server?.paths['tls-cert-file'],
      )
      if (!servingCertificate || server?.flags['tls-sni-cert-key']) continue

      const certificate = new X509Certificate(servingCertificate.pem)
      const missingNames = names.filter(
        (name) =>
          !(isIP(name)
            ? certificate.checkIP(name)
            : certificate.checkHost(name, { subject: 'never' })),
      )
      if (missingNames.length > 0) {
        yield {
          host: host.name,
          message: `${servingCertificate.path} is not valid for ${missingNames.join(', ')}.`,
          consequence: `Clients that use ${missingNames.length === 1 ? 'this name' : 'these names'} fail whenever they reach the API server of ${host.name}.`,
          harm: 'cuts-normal-use',
          correction: server?.manifest
            ? [
                `# Add ${missingNames.join(', ')} to apiServer.certSANs of kubeadm's configuration, and move apiserver.crt and apiserver.key aside.`,
                'kubeadm init phase certs apiserver --config FILE',
              ]
            : [`# Issue the certificate again, also for ${missingNames.join(', ')}.`],
        }
      }
    }
  },
}
