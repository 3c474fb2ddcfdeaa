import { errorAt, formatConfigPath } from '../finding.js'
import { getTiming } from '../timing.js'
import type { Rule } from './rule.js'

const reservedFlags: readonly (readonly [flags: RegExp, reason: string])[] = [
  [
    /^(data-dir|wal-dir)$/,
    'backups and recovery need the data in /var/lib/etcd; mount a disk there, and set spec.etcd.ownDisk',
  ],
  [
    /^(name|config-file|version|help|force-new-cluster|strict-reconfig-check|(experimental-)?max-learners|initial-(cluster|advertise).*|discovery.*|advertise-client-urls|listen-(client|peer).*)$/,
    'quorate manages the members and their addresses; remove the flag',
  ],
  [
    /^(peer-)?(cert-|key-file|client-c|trusted-ca|auto-tls|crl-file|skip-client)/,
    'quorate manages the certificates; remove the flag',
  ],
  [/^enable-grpc-gateway$/, 'quorate reaches etcd through this gateway; remove the flag'],
  [/^unsafe-no-fsync$/, 'etcd would lose acknowledged writes; remove the flag'],
  [
    /^(socket-reuse-.*|raft-(read|write)-timeout|(experimental-)?snapshot-catchup-entries)$/,
    'members also start from a configuration file, which has no field of this name; remove the flag',
  ],
]

/** A smaller quota would be exhausted before a cluster has started. */
const minQuotaBytes = 64 * 1024 ** 2

const validateFlag = (flag: string, value: string): string | undefined => {
  if (
    flag === 'quota-backend-bytes' &&
    !(/^[1-9]\d{0,14}$/.test(value) && Number(value) >= minQuotaBytes)
  ) {
    return `use a number of bytes without a unit, at least ${minQuotaBytes}; 8 GiB are 8589934592`
  }

  if (/^(heartbeat-interval|election-timeout)$/.test(flag) && !/^[1-9]\d*$/.test(value)) {
    return 'use a number of milliseconds without a unit'
  }
  if (flag === 'listen-metrics-urls' && !/^http:\/\/(127\.0\.0\.1|0\.0\.0\.0):2381$/.test(value)) {
    return 'health checks use port 2381 on loopback; use http://0.0.0.0:2381 for all addresses'
  }

  return reservedFlags.find(([flags]) => flags.test(flag))?.[1]
}

const reportUnusable = (path: string[], reason: string) => ({
  ...errorAt('unusable-etcd-setting', path, { field: formatConfigPath(path), reason }),
  atKey: true,
})

export const etcdFlags: Rule = ({ cluster }) => {
  const { external, extraArgs = {} } = cluster.etcd
  if (external) {
    const reason = 'quorate does not configure your own etcd; remove the field'
    return (['version', 'extraArgs', 'ownDisk'] as const)
      .filter((field) => cluster.etcd[field])
      .map((field) => reportUnusable(['spec', 'etcd', field], reason))
  }

  const flagsPath = ['spec', 'etcd', 'extraArgs']
  const findings = Object.entries(extraArgs).flatMap(([flag, value]) => {
    const reason = validateFlag(flag, value)
    return reason ? [reportUnusable([...flagsPath, flag], reason)] : []
  })

  // etcd's own limits (embed.Config.Validate).
  const { heartbeatMs, electionMs } = getTiming(cluster).etcd
  if (findings.length > 0 || (electionMs >= 5 * heartbeatMs && electionMs <= 50_000)) {
    return findings
  }

  const flag = extraArgs['election-timeout'] ? 'election-timeout' : 'heartbeat-interval'
  return [
    reportUnusable(
      [...flagsPath, flag],
      `election-timeout (${electionMs}) must be at least five times heartbeat-interval (${heartbeatMs}), and at most 50000`,
    ),
  ]
}
