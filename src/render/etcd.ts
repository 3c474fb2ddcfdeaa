// etcd's paths, URLs and settings. A stacked member runs as a kubeadm static pod (kubeadm.ts).
// Other members run under systemd, with the configuration and unit rendered here.

import { createHash } from 'node:crypto'
import { formatYaml } from '../base/format-yaml.js'
import { sha256 } from '../base/sha256.js'
import { getEtcdMinor } from '../config/etcd-versions.js'
import { parseVersion } from '../config/versions.js'
import { hasMetrics } from '../features/metrics/model.js'
import { type Cluster, etcdMachines, type MachineSpec } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import { renderAfterMounts } from './disks.js'
import { environmentLines, goEnvironment } from './environment.js'
import { toEtcdConfigValue } from './etcd-flags.js'
import type { RenderOptions } from './options.js'

export const etcdUnitPath = '/etc/systemd/system/etcd.service'
export const etcdConfigPath = '/etc/etcd/etcd.yaml'
export const etcdDataDir = '/var/lib/etcd'
/**
 * With `etcd.ownDisk`, the static pod requires this file, so etcd starts only if its disk is
 * mounted.
 */
export const etcdDiskMarker = `${etcdDataDir}/.own-disk`
/**
 * Holds the backup data that seeds the members, from its upload until the restored cluster serves.
 */
export const restoreStaging = '/var/lib/quorate/restore'
/** Port on loopback for /livez, /readyz and /metrics, without TLS; the same as kubeadm's. */
export const etcdHealthPort = 2381
export const etcdClientPort = 2379
export const etcdPeerPort = 2380

export const etcdPeerUrl = (machine: Pick<MachineSpec, 'address'>): string =>
  `https://${machine.address}:${etcdPeerPort}`

export const etcdClientUrl = (machine: Pick<MachineSpec, 'address'>): string =>
  `https://${machine.address}:2379`

/**
 * The members of a new cluster, `a=https://...:2380,b=...`, for the restore of each data directory.
 */
export const initialCluster = (cluster: Cluster): string =>
  etcdMachines(cluster)
    .map((machine) => `${machine.name}=${etcdPeerUrl(machine)}`)
    .join(',')

/**
 * A token that is unique for this cluster on its network. Ids of members and clusters are hashes of
 * peer URLs and token, so two clusters with the same token and addresses could be confused.
 */
export const etcdClusterToken = (cluster: Cluster): string => {
  const seed = JSON.stringify([cluster.name, cluster.network.machineSubnet])
  return `quorate-${cluster.name}-${sha256(seed).slice(0, 12)}`
}

const hashId = (input: string | Buffer): bigint =>
  createHash('sha1').update(input).digest().readBigUInt64BE()

/**
 * The id of a new cluster with these members, in the format of etcd: a hash of the sorted member
 * ids, which are hashes of peer URL and token (etcd: membership/cluster.go, genID). It does not
 * change when members are added or removed.
 */
export const initialClusterId = (cluster: Cluster, token = etcdClusterToken(cluster)): string => {
  const ids = etcdMachines(cluster).map((machine) => hashId(etcdPeerUrl(machine) + token))
  const sortedIds = BigUint64Array.from(ids).sort()
  const bytes = Buffer.alloc(8 * sortedIds.length)
  for (const [i, id] of sortedIds.entries()) bytes.writeBigUInt64BE(id, 8 * i)

  return hashId(bytes).toString(16)
}

/** The same on all members. At this limit, etcd rejects writes. */
export const getEtcdQuotaBytes = ({ etcd }: Pick<Cluster, 'etcd'>): number =>
  Number(etcd.extraArgs?.['quota-backend-bytes'] ?? 4 * 1024 ** 3)

/**
 * The feature gates for corruption checks. Before 1.34, kubeadm gives the static pod the older flag
 * for the initial check, and etcd refuses to start with both the flag and the gate.
 */
const getFeatureGates = (
  { kubernetesVersion }: Pick<Cluster, 'kubernetesVersion'>,
  isPod: boolean,
): string => {
  const hasLegacyFlag = isPod && parseVersion(kubernetesVersion).minor < 34
  return hasLegacyFlag ? 'CompactHashCheck=true' : 'InitialCorruptCheck=true,CompactHashCheck=true'
}

/**
 * Members compare hashes at start and after each compaction. Off by default; without it, a
 * corrupted bit would not be detected.
 */
const corruptionChecks = (cluster: Cluster, isPod: boolean): [string, string | boolean][] =>
  getEtcdMinor(cluster) === '3.5'
    ? [
        ['experimental-initial-corrupt-check', true],
        ['experimental-compact-hash-check-enabled', true],
      ]
    : [['feature-gates', getFeatureGates(cluster, isPod)]]

/**
 * Settings of a member, for systemd and for static pods, with etcd's names. `existing` is correct
 * from the first start, because the data directory is created before: so a member with an empty
 * directory can never create a new cluster.
 */
export const etcdSettings = (
  cluster: Cluster,
  timing: Timing,
  isPod = false,
): [name: string, value: string | number | boolean][] => [
  ['initial-cluster-state', 'existing'],
  ['initial-cluster-token', etcdClusterToken(cluster)],
  ['heartbeat-interval', timing.etcd.heartbeatMs],
  ['election-timeout', timing.etcd.electionMs],
  ['quota-backend-bytes', getEtcdQuotaBytes(cluster)],
  ...corruptionChecks(cluster, isPod),
]

/**
 * The user's etcd flags. Their feature gates are appended to quorate's, which stay on unless the
 * user disables them.
 */
export const etcdUserFlags = (cluster: Cluster, isPod = false): Record<string, string> => {
  const { extraArgs = {} } = cluster.etcd
  const gates = [getFeatureGates(cluster, isPod), extraArgs['feature-gates']].filter(Boolean).join()
  return { ...extraArgs, ...('feature-gates' in extraArgs ? { 'feature-gates': gates } : {}) }
}

const healthUrl = `http://127.0.0.1:${etcdHealthPort}`

/**
 * `listen-metrics-urls` with `spec.metrics`. Undefined without it, and if the user's flag already
 * opens all addresses.
 */
export const etcdMetricsUrls = (cluster: Cluster, { address }: MachineSpec): string | undefined =>
  hasMetrics(cluster) && !cluster.etcd.extraArgs?.['listen-metrics-urls']
    ? `${healthUrl},http://${address}:${etcdHealthPort}`
    : undefined

/** Temporary directory for the store that a new member copies. */
const joinDir = `${etcdDataDir}/.join`

/**
 * etcd.yaml of a member on its own machine, and of every member while it is `joining`: with the
 * same settings, but in a temporary directory and not on loopback, where the API server and its
 * health gate would use it as a serving member. The paths of certificates are kubeadm's.
 */
export const renderEtcdConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  { joining = false } = {},
): string => {
  const pki = '/etc/kubernetes/pki/etcd'
  const userFlags = Object.entries(etcdUserFlags(cluster)).filter(
    ([flag]) => !joining || flag !== 'listen-metrics-urls',
  )

  const config = {
    name: machine.name,
    'data-dir': joining ? joinDir : etcdDataDir,
    'listen-client-urls': joining
      ? etcdClientUrl(machine)
      : `${etcdClientUrl(machine)},https://127.0.0.1:2379`,
    'advertise-client-urls': etcdClientUrl(machine),
    'listen-peer-urls': etcdPeerUrl(machine),
    'initial-advertise-peer-urls': etcdPeerUrl(machine),
    ...(joining ? {} : { 'listen-metrics-urls': etcdMetricsUrls(cluster, machine) ?? healthUrl }),
    // Used only if there is no data directory. It contains only this member, like kubeadm's static
    // pods: so no member restarts when another one is added or removed, and a member without data
    // finds no cluster to join and exits.
    'initial-cluster': `${machine.name}=${etcdPeerUrl(machine)}`,
    ...Object.fromEntries(etcdSettings(cluster, timing)),
    'client-transport-security': {
      'cert-file': `${pki}/server.crt`,
      'key-file': `${pki}/server.key`,
      'trusted-ca-file': `${pki}/ca.crt`,
      'client-cert-auth': true,
    },
    'peer-transport-security': {
      'cert-file': `${pki}/peer.crt`,
      'key-file': `${pki}/peer.key`,
      'trusted-ca-file': `${pki}/ca.crt`,
      'client-cert-auth': true,
    },
    [`${getEtcdMinor(cluster) === '3.5' ? 'experimental-' : ''}watch-progress-notify-interval`]: 5_000_000_000,
    'log-level': 'info',
    ...Object.fromEntries(userFlags.map(([flag, value]) => [flag, toEtcdConfigValue(flag, value)])),
  }

  return `# Written by quorate; changes here are overwritten.\n${formatYaml(config)}`
}

const waitForDisk = `ExecStartPre=+/bin/sh -c 'mountpoint -q ${etcdDataDir} || echo waiting for a disk at ${etcdDataDir}; until mountpoint -q ${etcdDataDir}; do sleep 1; done'\n`

/** The systemd unit of an etcd member. `prerequisites` start before it, `timers` with it. */
export const renderEtcdUnit = (
  prerequisites: readonly string[],
  timers: readonly string[],
  options: RenderOptions,
  { ownDisk }: Cluster['etcd'] = {},
): string => `[Unit]
Description=etcd member
Wants=${[...prerequisites, ...timers].join(' ')}
After=network.target ${prerequisites.join(' ')}
${renderAfterMounts(`${etcdDataDir}/member/wal`)}
StartLimitIntervalSec=0

[Service]
Type=notify
# The member is ready only when a majority runs, which can take any time.
TimeoutStartSec=infinity
${environmentLines(goEnvironment(options))}${ownDisk ? waitForDisk : ''}ExecStart=/usr/local/bin/etcd --config-file=${etcdConfigPath}
# A removed member exits with status 0 and must not be restarted.
Restart=on-failure
RestartSec=100ms
LimitNOFILE=${options.lab ? 20000 : 65536}
ProtectSystem=full
ProtectHome=yes
PrivateTmp=yes
NoNewPrivileges=yes
${options.lab ? '' : 'OOMScoreAdjust=-997\nIOSchedulingClass=best-effort\nIOSchedulingPriority=0\n'}
[Install]
WantedBy=multi-user.target
`
