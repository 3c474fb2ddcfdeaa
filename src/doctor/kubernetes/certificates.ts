// Doctor rules for copies of kubeadm's pki directory. Hosts read over SSH are skipped here, because
// the rules in ../live/ cover them.

import { X509Certificate } from 'node:crypto'
import { posix } from 'node:path'
import { discardError } from '../../base/trace.js'
import type { Analyzer, Reader, Rule, Site, SourceFile } from '../analyzer.js'
import { unlessPlaceholder } from '../formats/setting.js'
import { isAddress, isLoopback, parseLenientUrl } from '../formats/url.js'
import { findAdvertisedAddresses, isFromLiveHost } from './addresses.js'
import { listDocumentsOfKind, listInvocations } from './reader.js'

/** Reads the public files in kubeadm's pki directory, as the base64 bodies of their PEM blocks. */
const reader: Reader<string[]> = {
  name: 'certificates',
  recognises: ({ path }) =>
    /(^|\/)pki\/(apiserver\.crt|(etcd\/|front-proxy-)?ca\.crt|sa\.pub)$/.test(path),
  parse: ({ text }) => {
    const blocks = [...text.matchAll(/-----BEGIN (?:CERTIFICATE|PUBLIC KEY)-----([^-]+)/g)].map(
      ([, body = '']) => body.replace(/\s/g, ''),
    )
    return blocks.length > 0 ? blocks : undefined
  },
}

/** Lists the control plane endpoints in a host's kubeadm configuration and kubeconfigs. */
const listEndpointsOnHost = (site: Site, { host }: SourceFile): string[] => {
  const settings = [
    ...listDocumentsOfKind(site, 'ClusterConfiguration').map(
      ({ document }) => document.get('controlPlaneEndpoint').setting,
    ),
    ...listDocumentsOfKind(site, 'Config')
      .filter(({ file }) => /(^|\/)(admin|kubelet)\.conf$/.test(file.path))
      .map(({ document }) => document.get('clusters').items[0]?.get('cluster', 'server').setting),
  ].flatMap((setting) => unlessPlaceholder(setting) ?? [])

  const hosts = settings.flatMap(
    ({ file, value }) => (file.host === host && parseLenientUrl(value)?.host) || [],
  )
  return [...new Set(hosts)].filter((name) => !isLoopback(name))
}

const parseCertificate = (body: string | undefined): X509Certificate | undefined => {
  try {
    return new X509Certificate(Buffer.from(body ?? '', 'base64'))
  } catch (error) {
    discardError(error)
    return undefined
  }
}

const missingName: Rule = {
  id: 'certificates/missing-name',
  title: 'The certificate of an API server is missing the endpoint',
  explanation: `A proxy passes TLS through, so every API server needs the shared address or name in its certificate. doctor compares
pki/apiserver.crt with controlPlaneEndpoint, admin.conf and kubelet.conf of the same host.`,
  *check(site) {
    const machineAddresses = findAdvertisedAddresses(site)
    // With SNI, another certificate or name may serve the endpoint, so report nothing.
    const usesSni =
      listInvocations(site, 'kube-apiserver').some(({ flags }) => flags.has('tls-sni-cert-key')) ||
      listDocumentsOfKind(site, 'Config').some(({ file }) => file.text.includes('tls-server-name'))

    for (const { file, config } of usesSni ? [] : site.read(reader)) {
      const certificate =
        file.path.endsWith('apiserver.crt') &&
        !isFromLiveHost(site, file) &&
        parseCertificate(config[0])
      if (!certificate) continue

      const endpoints = listEndpointsOnHost(site, file).filter(
        (endpoint) => !machineAddresses.has(endpoint) && /^[\w.:-]+$/.test(endpoint),
      )

      for (const name of endpoints) {
        const matchedName = isAddress(name)
          ? certificate.checkIP(name)
          : certificate.checkHost(name, { subject: 'never' })
        if (!matchedName) {
          yield {
            host: file.host,
            at: { file: file.path, line: 1 },
            message: `The certificate is not valid for ${name}.`,
            consequence:
              'Every client that the balancer sends to this API server fails with an x509 error.',
            harm: 'cuts-normal-use',
            correction: [
              `# Add ${name} to apiServer.certSANs, move apiserver.crt and apiserver.key away, and run:`,
              'kubeadm init phase certs apiserver --config FILE',
            ],
          }
        }
      }
    }
  },
}

const hostsDiffer: Rule = {
  id: 'certificates/hosts-differ',
  title: 'Control planes have different CAs or keys',
  explanation: `All control planes need the same certificate authorities and the same key for service accounts. kubeadm init on each machine
creates separate clusters; use it once, and kubeadm join --control-plane for the others. doctor compares the public files in
pki of hosts that name the same endpoint.`,
  *check(site) {
    const referenceFiles = new Map<string, { file: SourceFile; config: string[] }>()

    // Compare public keys, because a renewed CA has a new certificate but the same key.
    const getPublicKeys = (blocks: readonly string[]): string[] =>
      blocks.map(
        (body) =>
          parseCertificate(body)
            ?.publicKey.export({ type: 'spki', format: 'der' })
            .toString('base64') ?? body,
      )

    for (const { file, config } of site.read(reader)) {
      const name = file.path.slice(file.path.lastIndexOf('pki/'))
      const [endpoint] = listEndpointsOnHost(site, file)
      if (
        !endpoint ||
        !file.host ||
        isFromLiveHost(site, file) ||
        posix.basename(name) === 'apiserver.crt'
      ) {
        continue
      }

      const reference = referenceFiles.get(`${endpoint} ${name}`) ?? { file, config }
      referenceFiles.set(`${endpoint} ${name}`, reference)

      const keys = new Set(getPublicKeys(reference.config))
      if (reference.file.host === file.host || getPublicKeys(config).some((key) => keys.has(key))) {
        continue
      }

      yield {
        host: file.host,
        at: { file: file.path, line: 1 },
        message: `${name} differs from that of ${reference.file.host}, although both serve ${endpoint}.`,
        consequence:
          'Credentials that one control plane issued fail on the other, so a share of all requests fails.',
        harm: 'cuts-normal-use',
        correction: [
          '# Reset the machine that does not hold your data, and join it:',
          'kubeadm join ENDPOINT --control-plane ...',
        ],
      }
    }
  },
}

export const certificatesAnalyzer: Analyzer = { ...reader, rules: [missingName, hostsDiffer] }
