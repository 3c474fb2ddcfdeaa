// The systemd service of `spec.fastFailover` on a control plane.

import {
  type Cluster,
  controlPlanes,
  type MachineSpec,
  nodes,
  workers,
} from '../../../model/cluster.js'
import { caPath, type ManagedFile } from '../../../model/managed-file.js'
import { kubeletPort } from '../../../model/node.js'
import type { Timing } from '../../../model/timing.js'
import { guestFile } from '../../../package.js'
import { apiServerPort } from '../../../render/endpoint.js'
import {
  fastFailoverName,
  fastFailoverNamespace,
  fastFailoverUnit,
  findProbeTiming,
  fastFailoverScriptPath as mainPath,
  type ProbeTiming,
  runsFastFailover,
} from '../model.js'

const loginPath = `${mainPath}-login`
const unitPath = `/etc/systemd/system/${fastFailoverUnit}`

/** Maps the installed scripts to their sources in guest/services. */
const scripts: Readonly<Record<string, string>> = {
  [mainPath]: 'fast-failover.pl',
  [`${mainPath}-api.pl`]: 'fast-failover-api.pl',
  [`${mainPath}-rules.pl`]: 'fast-failover-rules.pl',
  [loginPath]: 'fast-failover-login.sh',
}

/** Every file that a machine can have for fast failover. */
export const fastFailoverPaths = [...Object.keys(scripts), unitPath]

/**
 * Each further control plane has a window that is longer by this time. So it acts only if the
 * previous ones have not, and their requests do not slow each other down.
 */
const standbyDelayMs = 1500

const getStandbyDelayMs = (cluster: Cluster, machine: MachineSpec): number =>
  standbyDelayMs * controlPlanes(cluster).findIndex(({ name }) => name === machine.name)

const renderVariables = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  { roundMs, windowMs }: ProbeTiming,
): Record<string, string | number> => ({
  SERVER: `https://${machine.address}:${apiServerPort}`,
  ACCOUNT: fastFailoverName,
  NAMESPACE: fastFailoverNamespace,
  ADMIN_KUBECONFIG: '/etc/kubernetes/admin.conf',
  CA: caPath,
  NODES: nodes(cluster)
    .map(({ name, address }) => `${name}=${address}`)
    .join(','),
  WORKERS: workers(cluster)
    .map(({ name }) => name)
    .join(','),
  PORT: kubeletPort,
  ROUND_SECONDS: roundMs / 1000,
  WINDOW_SECONDS: (windowMs + getStandbyDelayMs(cluster, machine)) / 1000,
  GRACE_SECONDS: timing.node.monitorGraceMs / 1000,
  // kubectl exits after one request, so it rarely needs to collect garbage.
  GOGC: 400,
})

/**
 * The prefix `+` runs the login as root. With `-`, its failure does not fail a restart of the unit,
 * which would stop a change that repairs the API.
 */
const renderUnit = (variables: Record<string, string | number>): string => `[Unit]
Description=Takes the pods of a lost node out of their Services
After=kubelet.service
StartLimitIntervalSec=0

[Service]
${Object.entries(variables)
  .map(([name, value]) => `Environment=${name}=${value}`)
  .join('\n')}
ExecStartPre=-+${loginPath}
ExecStart=${mainPath}
SyslogIdentifier=${fastFailoverName}
Restart=always
RestartSec=2s
DynamicUser=yes
CapabilityBoundingSet=
RuntimeDirectory=${fastFailoverName}
RuntimeDirectoryMode=0700
LimitNOFILE=8192
MemoryMax=512M

[Install]
WantedBy=multi-user.target
`

/** No other unit depends on this service, so its failure stops nothing. */
export const fastFailoverFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
): ManagedFile[] => {
  const probeTiming = findProbeTiming(cluster)
  if (!runsFastFailover(cluster, machine) || !probeTiming) return []

  const unit = fastFailoverUnit
  const scriptFiles = Object.entries(scripts).map(([path, source]) => ({
    path,
    content: guestFile(`services/${source}`),
    mode: 0o755,
    unit,
  }))
  const content = renderUnit(renderVariables(cluster, machine, timing, probeTiming))

  return [...scriptFiles, { path: unitPath, content, unit }]
}
