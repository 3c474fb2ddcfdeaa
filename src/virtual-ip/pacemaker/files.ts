// The files of a load balancer with Pacemaker: corosync.conf, systemd drop-ins, the "turn" resource
// agent that replaces fencing, and two helper services that watch the quorum and the proxy.

import { toWholeSeconds } from '../../base/duration.js'
import { type Cluster, listApiEndpointAddresses } from '../../model/cluster.js'
import type { ManagedFile } from '../../model/managed-file.js'
import type { Timing } from '../../model/timing.js'
import { guestFile } from '../../package.js'
import type { ManagerFiles } from '../files.js'
import { proxyHealthCheck, proxyHealthCheckFile, proxyHealthParameters } from '../proxy-check.js'
import { renderCorosync } from './corosync.js'
import {
  corosyncConfigPath,
  corosyncUnit,
  dropInPath,
  pacemakerUnit,
  proxyAttribute,
  proxyWatchScript,
  proxyWatchUnit,
  quorumWatchScript,
  quorumWatchUnit,
  settingsPath,
  turnAgentPath,
} from './names.js'
import { pacemakerTimes } from './times.js'

const helpers = [quorumWatchUnit, proxyWatchUnit]

const corosyncDropIn = (restartMs: number, oomScoreLine: string): string => `[Unit]
Wants=quorate-network.service
After=quorate-network.service
StartLimitIntervalSec=0

[Service]
# All members read their own corosync.conf again.
ExecReload=/usr/sbin/corosync-cfgtool -R
ExecStopPost=-${turnAgentPath} let-go
Restart=always
RestartSec=${restartMs}ms
TimeoutStopSec=15
${oomScoreLine}`

const pacemakerDropIn = (restartMs: number, oomScoreLine: string): string => `[Unit]
Wants=${helpers.join(' ')}
Upholds=${helpers.join(' ')}
# At a shutdown, the address moves while haproxy still answers.
After=haproxy.service ${helpers.join(' ')}
StartLimitIntervalSec=0

[Service]
ExecStopPost=-${turnAgentPath} let-go
ExecStopPost=-${turnAgentPath} ended
Restart=always
RestartSec=${restartMs}ms
# Without fencing, no part of Pacemaker may stay behind, and a stop must not hold up a reboot.
KillMode=mixed
SendSIGKILL=yes
TimeoutStopSec=60
${oomScoreLine}`

const helperUnit = (description: string, command: string, oomScoreLine: string): string => `[Unit]
Description=${description}
After=${corosyncUnit}
PartOf=${pacemakerUnit}
StartLimitIntervalSec=0

[Service]
ExecStart=${command}
Restart=always
RestartSec=200ms
Nice=-20
${oomScoreLine}`

const renderSettings = (cluster: Cluster, timing: Timing): string => {
  const { pollIntervalMs, leaseMs, marginMs, consensusMs, outsiderConsensusMs } =
    pacemakerTimes(timing)
  return `# Written by quorate.
addresses='${listApiEndpointAddresses(cluster).join(' ')}'
look_ms=${pollIntervalMs}
lease_ms=${leaseMs}
margin_ms=${marginMs}
consensus_ms=${consensusMs}
outsider_consensus_ms=${outsiderConsensusMs}
`
}

/**
 * For an interval below a second, the check makes several attempts in each run and counts the
 * failures itself.
 */
const proxyWatchCommand = (cluster: Cluster, timing: Timing): string => {
  const { intervalMs, restartMs, fall, rise } = timing.vrrpCheck
  const periodMs = Math.max(1000, intervalMs)
  const thresholds = intervalMs < 1000 ? [1, 1] : [fall, rise]
  const timeoutSeconds = toWholeSeconds(periodMs + restartMs + 2 * timing.vrrpCheck.timeoutMs)

  return [
    proxyWatchScript,
    proxyAttribute,
    periodMs,
    ...thresholds,
    'timeout',
    timeoutSeconds,
    proxyHealthCheck,
    ...proxyHealthParameters(cluster, timing),
  ].join(' ')
}

const script = (path: string, name: string): ManagedFile => ({
  path,
  content: guestFile(`virtual-ip/pacemaker/${name}.sh`),
  mode: 0o755,
})

export const files: ManagerFiles = {
  render: (cluster, _machine, timing, { lab }) => {
    const { restartMs } = pacemakerTimes(timing)
    const oomScoreLine = lab ? '' : 'OOMScoreAdjust=-900\n'

    const helper = (unit: string, description: string, command: string): ManagedFile => ({
      path: `/etc/systemd/system/${unit}`,
      content: helperUnit(description, command, oomScoreLine),
      unit,
    })

    return [
      {
        path: corosyncConfigPath,
        content: renderCorosync(cluster, timing),
        unit: corosyncUnit,
        action: 'reload',
      },
      {
        path: dropInPath(corosyncUnit),
        content: corosyncDropIn(restartMs, oomScoreLine),
        unit: corosyncUnit,
      },
      {
        path: dropInPath(pacemakerUnit),
        content: pacemakerDropIn(restartMs, oomScoreLine),
        unit: pacemakerUnit,
      },
      { path: settingsPath, content: renderSettings(cluster, timing), unit: quorumWatchUnit },
      script(turnAgentPath, 'turn'),
      { ...script(quorumWatchScript, 'quorum-watch'), unit: quorumWatchUnit },
      helper(
        quorumWatchUnit,
        'Removes the virtual IP from a balancer that has lost the majority',
        quorumWatchScript,
      ),
      proxyHealthCheckFile(),
      { ...script(proxyWatchScript, 'proxy-watch'), unit: proxyWatchUnit },
      helper(
        proxyWatchUnit,
        'Tells Pacemaker whether haproxy answers',
        proxyWatchCommand(cluster, timing),
      ),
    ]
  },
  configs: { [corosyncUnit]: corosyncConfigPath, [pacemakerUnit]: dropInPath(pacemakerUnit) },
  binaries: { [corosyncUnit]: '/usr/sbin/corosync', [pacemakerUnit]: '/usr/sbin/pacemakerd' },
  helpers,
  helperPaths: [
    ...helpers.map((unit) => `/etc/systemd/system/${unit}`),
    proxyHealthCheck,
    proxyWatchScript,
    quorumWatchScript,
    settingsPath,
    turnAgentPath,
  ],
  inNetworkUnit: [],
}
