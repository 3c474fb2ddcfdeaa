import type { ManagedFile } from '../../model/managed-file.js'
import { getProxyKind } from '../../model/proxy.js'
import type { Timing } from '../../model/timing.js'
import { guestFile } from '../../package.js'
import type { BalancerOptions, ManagerFiles } from '../files.js'
import { proxyHealthCheck, proxyHealthCheckFile } from '../proxy-check.js'
import { keepalivedConfigPath, masterDownMs, renderKeepalived, vrrpStateScript } from './config.js'

/** The restart delay: the slowest standby's takeover time plus a margin, rounded up to 50 ms. */
const restartMs = (timing: Timing): number => Math.ceil((masterDownMs(timing, 1) + 250) / 50) * 50

/**
 * A killed keepalived leaves the virtual IP on the machine, where it still works. If keepalived
 * restarted at once, it would remove the address before a standby takes over: measured with adverts
 * every 0.1 s, the address was missing for 0.16 s, and for 0.3 s if keepalived itself restarts its
 * child process. If it restarts after the takeover, there is no outage. So the restart is delayed,
 * and a killed child process makes keepalived exit.
 */
export const renderKeepalivedDropIn = (
  proxy: string,
  timing: Timing,
  { lab, family }: Pick<BalancerOptions, 'lab' | 'family'>,
): ManagedFile => ({
  path: '/etc/systemd/system/keepalived.service.d/quorate.conf',
  unit: 'keepalived.service',
  content: `[Unit]
Wants=quorate-network.service
# The proxy must listen before the first check; otherwise keepalived starts in the state FAULT.
After=quorate-network.service ${proxy}.service
StartLimitIntervalSec=0

[Service]
${family === 'rhel' ? '# The unit of the distribution expects a program that forks.\nType=exec\nPIDFile=\n' : ''}ExecStart=
ExecStart=/usr/sbin/keepalived --dont-fork --dont-respawn $DAEMON_ARGS
Restart=always
# Restart only after a standby has taken over, because keepalived removes the address when it starts.
RestartSec=${restartMs(timing)}ms
ExecStopPost=-${vrrpStateScript} INSTANCE api ENDED
${lab ? '' : 'OOMScoreAdjust=-900\n'}`,
})

export const files: ManagerFiles = {
  render: (cluster, machine, timing, options) => [
    {
      path: keepalivedConfigPath,
      content: renderKeepalived(cluster, machine, timing, options.iface),
      unit: 'keepalived.service',
      action: 'reload',
    },
    proxyHealthCheckFile(),
    {
      path: vrrpStateScript,
      content: guestFile('virtual-ip/keepalived/vrrp-state.sh'),
      mode: 0o755,
    },
    renderKeepalivedDropIn(getProxyKind(cluster), timing, options),
  ],
  configs: { 'keepalived.service': keepalivedConfigPath },
  binaries: { 'keepalived.service': '/usr/sbin/keepalived' },
  helpers: [],
  helperPaths: [proxyHealthCheck, vrrpStateScript],
  inNetworkUnit: ['keepalived.service'],
}
