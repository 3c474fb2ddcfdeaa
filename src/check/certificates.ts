import { lifetimes } from '../config/lifetimes.js'
import { endpointAddresses } from '../features/dual-stack/model.js'
import { type Cluster, endpointNames, nodes } from '../model/cluster.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { Live } from '../observe/live.js'
import { type ApiEndpoint, apiEndpoints } from '../render/endpoint.js'
import {
  type Check,
  checkUnknown,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'

const dayMs = 86_400_000

/**
 * With a hosted control plane, only nodes of the host cluster with an API server have a
 * certificate. Another check checks that there are enough of them.
 */
const serversOf = (cluster: Cluster, { certificates = [] }: Live): ApiEndpoint[] =>
  apiEndpoints(cluster).filter(
    ({ name }) =>
      !cluster.hosted || certificates.some((certificate) => certificate.machine === name),
  )

const valid = defineCheck({
  id: 'certificates/valid',
  claim: `the certificate of every API server is valid for ${Math.floor(lifetimes.warnMs / dayMs)} days or more, or as long as its CA`,
  needs: ['certificates'],
  after: ['control-plane/ready', 'hosted/reached'],
  steady: true,
  judge: (cluster, observed, live) => {
    if (!live.certificates) return checkUnknown('no certificate was read')

    const nowMs = Date.parse(observed.at)
    const findings = serversOf(cluster, live).map(({ name }): Finding => {
      const seen = live.certificates?.find((certificate) => certificate.machine === name)
      if (!seen || !Number.isFinite(seen.notAfterMs - nowMs)) {
        return notSeen(name, 'showed no certificate')
      }

      const leftMs = seen.notAfterMs - nowMs
      const days = Math.floor(leftMs / dayMs)

      // Otherwise a CA could not be replaced in its last days, because that requires a healthy
      // cluster.
      return leftMs >= (seen.endsWithAuthority ? 0 : lifetimes.warnMs)
        ? fine(name, `${days} days`)
        : wrong(name, days < 0 ? 'has expired' : `expires in ${days} days`)
    })

    const expired = live.certificates.some((certificate) => certificate.notAfterMs < nowMs)
    return evaluateAll(
      findings,
      'certificate-expiring',
      (all) => `${all.map((one) => one.text)[0]} or more left`,
      expired ? 'error' : 'warning',
    )
  },
})

const names = defineCheck({
  id: 'certificates/names',
  claim: 'the certificate of every API server is valid for the endpoint and for its own address',
  needs: ['certificates'],
  after: ['control-plane/ready', 'hosted/reached'],
  steady: true,
  judge: (cluster, _observed, live) => {
    if (!live.certificates) return checkUnknown('no certificate was read')

    const { name: endpointName } = cluster.endpoint
    // If kubeadm's endpoint is a name, the certificates lack the address behind it.
    const desired =
      cluster.observed && endpointName
        ? [endpointName]
        : [...new Set([...endpointAddresses(cluster), ...endpointNames(cluster)])]

    const findings = serversOf(cluster, live).map(({ name, address }): Finding => {
      const seen = live.certificates?.find((certificate) => certificate.machine === name)
      if (!seen) return notSeen(name, 'showed no certificate')
      const absent = [...desired, address].filter((one) => !seen.names.includes(one))
      return absent.length > 0 ? wrong(name, `lacks ${listed(absent)}`) : fine(name)
    })

    return evaluateAll(
      findings,
      'certificate-name-missing',
      `${listed(desired)} in all ${findings.length}`,
    )
  },
})

const daysOf = (ms: number): number => Math.floor(ms / dayMs)

/**
 * For files on machines. No change waits for them, because a change renews certificates and a CA
 * needs a command of its own.
 */
const filesLast = (
  draft: Pick<Check, 'id' | 'claim'>,
  areCAs: boolean,
  problemName: ProblemName,
  limitMs: number,
): Check =>
  defineCheck({
    ...draft,
    needs: ['certificate-files'],
    advice: true,
    judge: (cluster, observed, { certificateFiles = [] }) => {
      const nowMs = Date.parse(observed.at)
      const findings = nodes(cluster).map(({ name, keep }): Finding => {
        // With kubeadm's defaults, kubelet signs this certificate itself and never renews it, and
        // nobody verifies it.
        const isUsed = (path: string): boolean =>
          !(cluster.observed || keep) || !path.endsWith('/kubelet.crt')

        const own = certificateFiles.filter(
          (file) => file.machine === name && file.isAuthority === areCAs && isUsed(file.path),
        )
        const [first] = own.sort((a, b) => a.notAfterMs - b.notAfterMs)
        if (!first || !Number.isFinite(first.notAfterMs - nowMs)) {
          return notSeen(name, 'showed no certificate')
        }

        const leftMs = first.notAfterMs - nowMs
        const endsWithCa =
          !areCAs &&
          certificateFiles.some((file) => file.isAuthority && file.notAfterMs === first.notAfterMs)
        if (leftMs >= (endsWithCa ? 0 : limitMs)) return fine(name)

        return wrong(
          name,
          `${first.path} ${leftMs < 0 ? 'has expired' : `expires in ${daysOf(leftMs)} days`}`,
        )
      })

      return evaluateAll(findings, problemName, (all) => `on ${all.length} nodes`, 'warning')
    },
  })

const files = filesLast(
  {
    id: 'certificates/files',
    claim: `all certificates on the nodes are valid for ${daysOf(lifetimes.warnMs)} days or more, or as long as their CA`,
  },
  false,
  'certificate-expiring',
  lifetimes.warnMs,
)

const cas = filesLast(
  {
    id: 'certificates/authorities',
    claim: `the certificate authorities are valid for ${daysOf(lifetimes.warnAuthorityMs)} days or more`,
  },
  true,
  'authority-expiring',
  lifetimes.warnAuthorityMs,
)

export const certificateChecks: readonly Check[] = [valid, names, files, cas]
