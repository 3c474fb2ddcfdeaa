// The control plane flags, files and kubelet settings of the hardened security profile.

import type { Cluster } from '../../../model/cluster.js'
import { renderAdmissionConfig } from '../../../render/admission.js'
import { type ControlPlanePart, type PartFile, partPath } from '../../../render/part.js'
import {
  enforcesBaseline,
  findUserAuthenticationFlag,
  isHardened,
  listUserApiServerFlags,
} from '../model.js'
import { auditDir, renderAuditPolicy } from './audit-policy.js'

/** For TLS 1.2: forward secrecy and authenticated encryption. All suites of TLS 1.3 have both. */
const cipherSuites = ['ECDSA', 'RSA'].flatMap((key) =>
  ['AES_128_GCM_SHA256', 'AES_256_GCM_SHA384', 'CHACHA20_POLY1305_SHA256'].map(
    (cipher) => `TLS_ECDHE_${key}_WITH_${cipher}`,
  ),
)

/**
 * The `anonymous` field of an AuthenticationConfiguration. It allows only the health endpoints,
 * because load balancers and the kubelet's probes have no credentials.
 */
export const anonymousAccess = (cluster: Cluster): object | undefined =>
  isHardened(cluster) && findUserAuthenticationFlag(cluster) === undefined
    ? { enabled: true, conditions: ['/healthz', '/livez', '/readyz'].map((path) => ({ path })) }
    : undefined

/**
 * The value of --enable-admission-plugins. The API server does not start if EventRateLimit has no
 * configuration, or if a plugin is both enabled and disabled.
 */
export const admissionPlugins = (cluster: Cluster): string => {
  const { 'enable-admission-plugins': enabled, 'disable-admission-plugins': disabled = '' } =
    cluster.extraArgs?.apiServer ?? {}
  const plugins = [
    'NodeRestriction',
    'DenyServiceExternalIPs',
    ...(enforcesBaseline(cluster) ? ['EventRateLimit'] : []),
  ]

  return enabled ?? plugins.filter((plugin) => !disabled.split(',').includes(plugin)).join()
}

/** What the hardened profile adds to the control plane. */
export const hardenedControlPlane = (cluster: Cluster): ControlPlanePart => {
  if (!isHardened(cluster)) return {}

  const userFlags = listUserApiServerFlags(cluster)
  const files = Object.entries<PartFile>({
    'audit-policy-file': { name: 'hardened-audit-policy.yaml', content: renderAuditPolicy() },
    'admission-control-config-file': {
      name: 'hardened-admission.yaml',
      content: renderAdmissionConfig(cluster),
    },
  }).filter(([flag]) => !userFlags.includes(flag))

  const profiling = 'false'
  return {
    apiServer: {
      flags: {
        ...Object.fromEntries(files.map(([flag, { name }]) => [flag, partPath(name)])),
        'audit-log-path': `${auditDir}/audit.log`,
        'audit-log-maxage': '30',
        'audit-log-maxbackup': '10',
        'audit-log-maxsize': '100',
        'enable-admission-plugins': admissionPlugins(cluster),
        'service-account-extend-token-expiration': 'false',
        'tls-cipher-suites': cipherSuites.join(),
        profiling,
      },
      files: files.map(([, file]) => file),
      writes: userFlags.includes('audit-log-path') ? [] : [auditDir],
    },
    // The CIS benchmark requires an explicit threshold. This is the default value, so the profile
    // causes no pod deletions.
    controllerManager: { flags: { profiling, 'terminated-pod-gc-threshold': '12500' } },
    scheduler: { flags: { profiling } },
  }
}

/**
 * The profile's kubelet settings. The PID limit counts threads too. It stops a fork bomb, and
 * leaves room for large Java applications.
 */
export const hardenedKubelet = (cluster: Cluster): { config?: Record<string, unknown> } =>
  isHardened(cluster)
    ? { config: { podPidsLimit: 16_384, seccompDefault: true, tlsCipherSuites: cipherSuites } }
    : {}
