// The two systemd services of `spec.metrics` on a machine. One collects gauges into a file; the
// other serves that file and haproxy's metrics to Prometheus.

import { sha256 } from '../../../base/sha256.js'
import { readSecret } from '../../../config/secret.js'
import { balancers, type Cluster, type MachineSpec } from '../../../model/cluster.js'
import { libexec, type ManagedFile } from '../../../model/managed-file.js'
import { proxyAlivePath, proxyAlivePort } from '../../../model/proxy.js'
import { guestFile } from '../../../package.js'
import { haproxyMetricsSocket } from '../../../render/haproxy.js'
import { networkUnit } from '../../../render/routes.js'
import { omitSections } from '../../../render/script-sections.js'
import { getVipManager } from '../../../virtual-ip/managers.js'
import { fastFailoverReadyPath, runsFastFailover } from '../../fast-failover/model.js'
import { listScrapeJobs, metricsPorts } from '../model.js'
import { defaultStatsUser } from '../settings.js'

const serveUnit = 'quorate-metrics.service'
const collectUnit = 'quorate-metrics-collect.service'
/** The systemd units, in start order. */
export const metricsUnits = [collectUnit, serveUnit]
export const metricsUnitPath = (unit: string): string => `/etc/systemd/system/${unit}`

const servePath = `${libexec}/metrics-serve`
const collectPath = `${libexec}/metrics-collect`
const readyPath = `${libexec}/balancer-ready`
const userPath = '/etc/quorate/stats-user'
const loginPath = '/etc/quorate/stats-login'

/** Every file that a machine can have for its metrics. */
export const metricsPaths = [
  servePath,
  collectPath,
  readyPath,
  userPath,
  loginPath,
  ...metricsUnits.map(metricsUnitPath),
]

const runtimeDirectory = 'quorate-metrics'
const gaugesPath = `/run/${runtimeDirectory}/machine.prom`

/**
 * `settings` are extra lines for the [Service] section. The resource limits keep the service from
 * competing with the cluster components.
 */
const renderUnit = (
  unit: string,
  description: string,
  path: string,
  variables: object,
  settings: readonly string[],
): ManagedFile => ({
  path: metricsUnitPath(unit),
  unit,
  content: `[Unit]
Description=${description}
After=${networkUnit}
StartLimitIntervalSec=0

[Service]
Environment=${Object.entries(variables)
    .map((pair) => pair.join('='))
    .join(' ')}
ExecStart=${path}
SyslogIdentifier=${unit.replace('.service', '')}
Restart=always
RestartSec=5s
Nice=10
CPUQuota=25%
MemoryMax=128M
NoNewPrivileges=yes
${settings.join('\n')}

[Install]
WantedBy=multi-user.target
`,
})

const renderCollectorFiles = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => {
  const manager = getVipManager(cluster)
  const readyScript = machine.roles.includes('balancer') ? manager?.facts.ready : undefined
  const balancerVariables = {
    MACHINE: machine.name,
    VIRTUAL_IP: cluster.endpoint.address,
    PROXY_PORT: proxyAlivePort,
    PROXY_PATH: proxyAlivePath,
    READY: readyPath,
  }

  const probesNodes = runsFastFailover(cluster, machine)
  const script = guestFile('services/metrics-collect.pl')
  const variables = {
    METRICS: gaugesPath,
    ...(manager && { NEEDED: manager.needed(balancers(cluster).length) }),
    ...(readyScript && balancerVariables),
    ...(probesNodes && { FAST_FAILOVER: fastFailoverReadyPath }),
  }

  return [
    {
      path: collectPath,
      content: probesNodes ? script : omitSections(script, 'FAST_FAILOVER'),
      mode: 0o755,
      unit: collectUnit,
    },
    ...(readyScript ? [{ path: readyPath, content: guestFile(readyScript), mode: 0o755 }] : []),
    renderUnit(collectUnit, 'Collects the metrics of this machine', collectPath, variables, [
      `RuntimeDirectory=${runtimeDirectory}`,
      // A scrape succeeds while the service restarts.
      'RuntimeDirectoryPreserve=restart',
      'ProtectSystem=full',
    ]),
  ]
}

/**
 * The login of haproxy's stats page. The salt is fixed, so the same password gives the same file.
 */
const renderLoginFiles = ({ name, metrics }: Cluster, { address }: MachineSpec): ManagedFile[] => {
  if (!metrics?.statsPage) return []

  const { user = defaultStatsUser, password } = metrics.statsPage
  const salt = sha256(`stats ${name} ${address}`)

  const content = (): string => {
    const credentials = Buffer.from(
      `${user}:${readSecret(password, 'spec.metrics.statsPage.password')}`,
    ).toString('base64')
    return `SALT=${salt}\nLOGIN=${sha256(salt + credentials)}\n`
  }

  return [
    { path: userPath, content: `${user}\n`, filled: { path: loginPath, content, unit: serveUnit } },
  ]
}

/**
 * The services for the jobs `machine` and `haproxy`. No other unit depends on them, so their
 * failure stops nothing.
 */
export const metricsFiles = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => {
  const jobs = listScrapeJobs(cluster, machine)
  const hasMachineJob = jobs.includes('machine')
  const hasHaproxyJob = jobs.includes('haproxy')
  if (!hasMachineJob && !hasHaproxyJob) return []

  const login = hasHaproxyJob ? renderLoginFiles(cluster, machine) : []
  const variables = {
    ADDRESS: machine.address,
    ...(hasMachineJob && { MACHINE_PORT: metricsPorts.machine, METRICS: gaugesPath }),
    ...(hasHaproxyJob && { HAPROXY_PORT: metricsPorts.haproxy, HAPROXY: haproxyMetricsSocket }),
  }

  return [
    ...(hasMachineJob ? renderCollectorFiles(cluster, machine) : []),
    ...login,
    {
      path: servePath,
      content: guestFile('services/metrics-serve.pl'),
      mode: 0o755,
      unit: serveUnit,
    },
    renderUnit(serveUnit, 'Serves metrics to Prometheus', servePath, variables, [
      'Type=forking',
      'DynamicUser=yes',
      ...(hasHaproxyJob ? ['SupplementaryGroups=haproxy'] : []),
      ...(login.length > 0 ? [`EnvironmentFile=${loginPath}`] : []),
    ]),
  ]
}
