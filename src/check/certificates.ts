// Health checks of the certificates that the API servers present, and of those on the nodes' disks.

import { lifetimes } from '../config/lifetimes.js'
import { endpointAddresses } from '../features/dual-stack/model.js'
import { type Cluster, endpointNames, type MachineSpec, nodes } from '../model/cluster.js'
import type { CertificateFileFacts, Live } from '../observe/live.js'
import { type ApiEndpoint, apiEndpoints } from '../render/endpoint.js'
import {
  type Check,
  checkUnknown,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
} from './check.js'

const dayMs = 86_400_000

const toDays = (ms: number): number => Math.floor(ms / dayMs)

const describeExpiry = (remainingMs: number): string =>
  remainingMs < 0 ? 'has expired' : `expires in ${toDays(remainingMs)} days`

/**
 * With a hosted control plane, only the host cluster's nodes that run an API server present a
 * certificate. Another check verifies that there are enough of them.
 */
const listApiServers = (cluster: Cluster, { certificates = [] }: Live): ApiEndpoint[] =>
  apiEndpoints(cluster).filter(
    ({ name }) =>
      !cluster.hosted || certificates.some((certificate) => certificate.machine === name),
  )

const expiryCheck = defineCheck({
  id: 'certificates/valid',
  description: `the certificate of every API server is valid for ${toDays(lifetimes.warnMs)} days or more, or as long as its CA`,
  needs: ['certificates'],
  after: ['control-plane/ready', 'hosted/reached'],
  steady: true,
  evaluate: (cluster, observed, live) => {
    if (!live.certificates) return checkUnknown('no certificate was read')

    const nowMs = Date.parse(observed.at)
    const findings = listApiServers(cluster, live).map(({ name }): Finding => {
      const certificate = live.certificates?.find(({ machine }) => machine === name)
      if (!certificate || !Number.isFinite(certificate.notAfterMs - nowMs)) {
        return findingUnknown(name, 'showed no certificate')
      }

      // A certificate that expires with its CA passes until then. Otherwise a CA could not be
      // replaced in its last days, because that requires a healthy cluster.
      const minRemainingMs = certificate.expiresWithCA ? 0 : lifetimes.warnMs
      const remainingMs = certificate.notAfterMs - nowMs
      if (remainingMs < minRemainingMs) return findingFailed(name, describeExpiry(remainingMs))

      return findingOk(name, `${toDays(remainingMs)} days`)
    })

    const hasExpired = live.certificates.some((certificate) => certificate.notAfterMs < nowMs)
    return evaluateFindings(
      findings,
      'certificate-expiring',
      `${findings[0]?.text} or more left`,
      hasExpired ? 'error' : 'warning',
    )
  },
})

const namesCheck = defineCheck({
  id: 'certificates/names',
  description:
    'the certificate of every API server is valid for the endpoint and for its own address',
  needs: ['certificates'],
  after: ['control-plane/ready', 'hosted/reached'],
  steady: true,
  evaluate: (cluster, _observed, live) => {
    if (!live.certificates) return checkUnknown('no certificate was read')

    const { name: endpointName } = cluster.endpoint
    // If kubeadm's endpoint is a name, the certificates do not include the address behind it.
    const requiredNames =
      cluster.observed && endpointName
        ? [endpointName]
        : [...new Set([...endpointAddresses(cluster), ...endpointNames(cluster)])]

    const findings = listApiServers(cluster, live).map(({ name, address }): Finding => {
      const certificate = live.certificates?.find(({ machine }) => machine === name)
      if (!certificate) return findingUnknown(name, 'showed no certificate')

      const missingNames = [...requiredNames, address].filter(
        (altName) => !certificate.names.includes(altName),
      )
      return missingNames.length > 0
        ? findingFailed(name, `lacks ${formatNameList(missingNames)}`)
        : findingOk(name)
    })

    return evaluateFindings(
      findings,
      'certificate-name-missing',
      `${formatNameList(requiredNames)} in all ${findings.length}`,
    )
  },
})

/** Reports on whichever of a node's CA or leaf certificate files expires first. */
const inspectFiles = (
  cluster: Cluster,
  { name, keep }: MachineSpec,
  { files, kind, nowMs }: { files: CertificateFileFacts[]; kind: 'ca' | 'leaf'; nowMs: number },
): Finding => {
  const isCA = kind === 'ca'

  // With kubeadm's defaults, the kubelet self-signs its serving certificate and never renews it.
  // Nobody verifies it, so its expiry is ignored. This concerns clusters that quorate did not build
  // (`observed`) and nodes that it took over (`keep`).
  const hasKubeadmKubelet = Boolean(cluster.observed || keep)
  const isUnused = (path: string): boolean => hasKubeadmKubelet && path.endsWith('/kubelet.crt')

  const [earliest] = files
    .filter((file) => file.machine === name && file.isAuthority === isCA && !isUnused(file.path))
    .sort((a, b) => a.notAfterMs - b.notAfterMs)
  if (!earliest || !Number.isFinite(earliest.notAfterMs - nowMs)) {
    return findingUnknown(name, 'showed no certificate')
  }

  const expiresWithCA =
    !isCA && files.some((file) => file.isAuthority && file.notAfterMs === earliest.notAfterMs)
  const warnMs = isCA ? lifetimes.warnCAMs : lifetimes.warnMs
  const minRemainingMs = expiresWithCA ? 0 : warnMs
  const remainingMs = earliest.notAfterMs - nowMs
  if (remainingMs >= minRemainingMs) return findingOk(name)

  return findingFailed(name, `${earliest.path} ${describeExpiry(remainingMs)}`)
}

/** No change waits for this check, because a change renews the certificates. */
const leafFilesCheck = defineCheck({
  id: 'certificates/files',
  description: `all certificates on the nodes are valid for ${toDays(lifetimes.warnMs)} days or more, or as long as their CA`,
  needs: ['certificate-files'],
  isAdvisory: true,
  evaluate: (cluster, observed, { certificateFiles: files = [] }) => {
    const nowMs = Date.parse(observed.at)
    const findings = nodes(cluster).map((node) =>
      inspectFiles(cluster, node, { files, kind: 'leaf', nowMs }),
    )

    return evaluateFindings(
      findings,
      'certificate-expiring',
      `on ${findings.length} nodes`,
      'warning',
    )
  },
})

/** No change waits for this check, because a separate command replaces a CA. */
const caFilesCheck = defineCheck({
  id: 'certificates/authorities',
  description: `the certificate authorities are valid for ${toDays(lifetimes.warnCAMs)} days or more`,
  needs: ['certificate-files'],
  isAdvisory: true,
  evaluate: (cluster, observed, { certificateFiles: files = [] }) => {
    const nowMs = Date.parse(observed.at)
    const findings = nodes(cluster).map((node) =>
      inspectFiles(cluster, node, { files, kind: 'ca', nowMs }),
    )

    return evaluateFindings(
      findings,
      'authority-expiring',
      `on ${findings.length} nodes`,
      'warning',
    )
  },
})

export const certificateChecks: readonly Check[] = [
  expiryCheck,
  namesCheck,
  leafFilesCheck,
  caFilesCheck,
]
