import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { groupBy } from '../../base/group-by.js'
import { serverIn } from '../../client/kubeconfig.js'
import {
  type DiscoveredCertificate,
  type DiscoveredHost,
  type Discovery,
  programOf,
  textOf,
} from '../../model/survey.js'
import type { Rule } from '../program.js'
import { apiServerOn, hasHosts, isLoopback, onlyServerAt } from './topology.js'

const dayMs = 86_400_000
const admin = '/etc/kubernetes/admin.conf'

/**
 * Of several CAs in one file, the last to expire counts. Files that nothing uses may be old copies.
 */
const inUseOn = (host: DiscoveredHost): DiscoveredCertificate[] => {
  const { processes = [], stopped = [], certificates = [] } = host.live ?? {}
  const named = [...processes, ...stopped].flatMap(({ paths }) =>
    Object.entries(paths).flatMap(([flag, path]) => (flag.startsWith('bootstrap') ? [] : path)),
  )

  const isUsed = ({ path }: DiscoveredCertificate): boolean =>
    path === admin ||
    named.some(
      (one) => one === path || (serverIn(textOf(host, one)) && textOf(host, one)?.includes(path)),
    )

  const sorted = certificates.filter(isUsed).sort((a, b) => a.notAfterMs - b.notAfterMs)
  return [...new Map(sorted.map((one) => [one.path, one])).values()]
}

/** Programs that renew a certificate do so before nine tenths of its life. */
const isNearEnd = (
  { pem, notAfterMs, isAuthority }: DiscoveredCertificate,
  nowMs: number,
): boolean => {
  const lifeMs = notAfterMs - Date.parse(new X509Certificate(pem).validFrom)
  return notAfterMs - nowMs < Math.min((isAuthority ? 180 : 30) * dayMs, lifeMs / 10)
}

const renewal = (ending: readonly DiscoveredCertificate[]): string[] => {
  if (ending.some(({ isAuthority }) => isAuthority)) {
    return ['# Issue the CA again with the same key, and copy it to all hosts and kubeconfigs.']
  }
  if (
    !ending.some(
      ({ path }) =>
        /^\/etc\/kubernetes\/(pki\/|[^/]+\.conf$)|^https:/.test(path) &&
        !path.includes('kubelet.conf'),
    )
  ) {
    return ['# Issue them again, and restart their programs.']
  }

  return [
    'kubeadm certs renew all',
    '# Then restart the static pods, on one control plane after another.',
  ]
}

export const certificateEnds: Rule = {
  id: 'cluster/certificate-ends',
  title: 'A certificate has expired, or will soon',
  explanation: `kubeadm issues certificates for one year and renews them only in an upgrade. Those of all control planes were issued on the
same day, so they expire together, and redundancy does not help. Doctor warns 30 days before the end, and 180 days before
that of a CA. It looks only at files that a program uses.`,
  *check({ discovery: { hosts, api } }) {
    const nowMs = Date.now()
    const served =
      !hasHosts({ hosts }) && api?.certificate ? [{ name: undefined, all: [api.certificate] }] : []

    for (const { name, all } of [
      ...hosts.map((host) => ({ name: host.name, all: inUseOn(host) })),
      ...served,
    ]) {
      const near = all.filter((one) => isNearEnd(one, nowMs))
      for (const [hasEnded, ending] of groupBy(near, ({ notAfterMs }) => notAfterMs < nowMs)) {
        const day = new Date(Math.min(...ending.map(({ notAfterMs }) => notAfterMs)))
          .toISOString()
          .slice(0, 10)
        const isOnlyAdmin = ending.every(({ path }) => path === admin)
        const who = isOnlyAdmin ? 'this kubeconfig' : 'the programs that use them'

        yield {
          host: name,
          message: `Certificates ${hasEnded ? 'have expired since' : 'expire from'} ${day}: ${ending.map(({ path }) => path).join(', ')}.`,
          consequence: hasEnded
            ? `New connections of ${who} are refused.`
            : `From that day on, new connections of ${who} are refused.`,
          ...(hasEnded && !isOnlyAdmin ? { harm: 'cuts-normal-use' as const } : {}),
          correction: renewal(ending),
        }
      }
    }
  },
}

/** The names under which clients expect any of the API servers. */
const sharedNames = (discovery: Discovery): string[] => {
  const { endpoint, hosts, api } = discovery
  const ofNodes = hosts.flatMap((host) => {
    const text = textOf(host, programOf(host, 'kubelet')?.paths.kubeconfig)
    const server =
      text?.includes('tls-server-name') || apiServerOn(host) ? undefined : serverIn(text)
    return server && isLoopback(server.host) ? [server.host] : []
  })

  const service = api?.services?.find(({ metadata }) => metadata.namespace === 'default')?.spec
    ?.clusterIP
  return [
    ...new Set(
      [
        endpoint && !onlyServerAt(discovery, endpoint) ? endpoint.host : [],
        ofNodes,
        service ?? [],
      ].flat(),
    ),
  ]
}

export const certificateLacksName: Rule = {
  id: 'cluster/certificate-lacks-name',
  title: "An API server's certificate lacks the name of the endpoint",
  explanation: `The load balancer passes TLS through, so every API server must have the name or address of the endpoint in its certificate,
and the address of the Service kubernetes. Clients reject a server that lacks them. The health check does not, so
the load balancer keeps using it.`,
  *check({ discovery }) {
    const names = sharedNames(discovery)
    for (const host of discovery.hosts) {
      const server = programOf(host, 'kube-apiserver')
      const found = host.live?.certificates.find(
        ({ path }) => path === server?.paths['tls-cert-file'],
      )
      if (!found || server?.flags['tls-sni-cert-key']) continue

      const certificate = new X509Certificate(found.pem)
      const missing = names.filter(
        (name) =>
          !(isIP(name)
            ? certificate.checkIP(name)
            : certificate.checkHost(name, { subject: 'never' })),
      )
      if (missing.length > 0) {
        yield {
          host: host.name,
          message: `${found.path} is not valid for ${missing.join(', ')}.`,
          consequence: `Clients that use ${missing.length === 1 ? 'this name' : 'these names'} fail whenever they reach the API server of ${host.name}.`,
          harm: 'cuts-normal-use',
          correction: server?.manifest
            ? [
                `# Add ${missing.join(', ')} to apiServer.certSANs of kubeadm's configuration, and move apiserver.crt and apiserver.key aside.`,
                'kubeadm init phase certs apiserver --config FILE',
              ]
            : [`# Issue the certificate again, also for ${missing.join(', ')}.`],
        }
      }
    }
  },
}
