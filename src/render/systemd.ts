// The kubelet's systemd unit, and the drop-ins for the kubelet, haproxy and nginx.

import { toWholeSeconds } from '../base/duration.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { apiSocketUse } from './api-socket.js'
import { renderAfterMounts } from './disks.js'
import { environmentLines, goEnvironment } from './environment.js'
import type { RenderOptions } from './options.js'

const unitDirectory = '/etc/systemd/system'
export const kubeletUnitPath = `${unitDirectory}/kubelet.service`
export const kubeletLinkScriptPath = `${libexec}/kubelet-certificate`

/**
 * Health pings of Go's HTTP/2 clients, which detect an unresponsive server. Without them, a reused
 * connection hangs for 45 s.
 */
export const http2Environment = (timing: Timing): Record<string, string> => ({
  HTTP2_READ_IDLE_TIMEOUT_SECONDS: String(toWholeSeconds(timing.http2.readIdleMs)),
  HTTP2_PING_TIMEOUT_SECONDS: String(toWholeSeconds(timing.http2.pingMs)),
})

const renderKubeletExecStart = (
  binary = '/usr/local/bin/kubelet',
): string => `ExecStart=${binary} --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \\
  --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
`

/**
 * The kubelet unit. It is compatible with kubeadm, which writes config.yaml and kubeadm-flags.env
 * and starts the unit by this name. `extraUnits` start together with it. `binary` is the path of an
 * adopted machine's kubelet.
 */
export const renderKubeletUnit = (
  timing: Timing,
  options: RenderOptions,
  extraUnits: readonly string[] = [],
  binary?: string,
): string => `[Unit]
Description=kubelet, the agent of Kubernetes on this node
Wants=${['containerd.service', 'quorate-network.service', ...extraUnits].join(' ')}
After=containerd.service quorate-network.service
${renderAfterMounts('/var/lib/kubelet', '/var/lib/containerd', '/var/lib/etcd/member/wal')}
StartLimitIntervalSec=0

[Service]
${environmentLines({ ...http2Environment(timing), ...goEnvironment(options) })}EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/${options.family === 'rhel' ? 'sysconfig' : 'default'}/kubelet
# For static pods. Without it, the kubelet of a worker logs an error every second.
ConfigurationDirectory=kubernetes/manifests
ConfigurationDirectoryMode=0700
ExecStartPre=${kubeletLinkScriptPath}
${renderKubeletExecStart(binary)}Restart=always
RestartSec=500ms
KillMode=process
LimitNOFILE=${options.lab ? 20000 : 1048576}
${options.lab ? '' : 'OOMScoreAdjust=-999\n'}
[Install]
WantedBy=multi-user.target
`

const kubeletSlice = 'system-kubelet.slice'

/**
 * Keeps Secrets out of swap. Before Linux 6.4, the kubelet cannot mount their volumes with
 * `noswap`, but their pages count for its cgroup, because it writes them. A limit on the service
 * would not do: systemd deletes that cgroup at each restart, and its pages then count for the slice.
 */
export const kubeletSliceFile: ManagedFile = {
  path: `${unitDirectory}/${kubeletSlice}`,
  unit: 'kubelet.service',
  content: `# Written by quorate.
[Unit]
Description=kubelet and the Secrets of pods, which must not reach swap

[Slice]
MemorySwapMax=0
`,
}

/** Drop-ins apply in the order of their names, so this one comes after 10-kubeadm.conf. */
export const renderKubeletDropIn = (
  binary: string | undefined,
  hasSlice: boolean,
): ManagedFile => ({
  path: `${unitDirectory}/kubelet.service.d/quorate.conf`,
  unit: 'kubelet.service',
  content: `# The package kubeadm contains a drop-in for this unit that starts another kubelet.
[Service]
${hasSlice ? `Slice=${kubeletSlice}\n` : ''}ExecStart=
${renderKubeletExecStart(binary)}`,
})

/** Debian from 12 and Ubuntu from 24.04. */
const withoutHaproxyCheck = /^(Debian GNU\/Linux (?!1[01]\b)|Ubuntu (?!2[0-3]\.))/

/**
 * Whether the packaged unit may check the configuration before haproxy starts, as in Ubuntu 22.04.
 * The unit itself cannot tell, because files are rendered before packages are installed.
 */
const mayCheckBeforeStart = ({ family, os }: RenderOptions): boolean => {
  if (family === 'rhel') return true
  return os ? !withoutHaproxyCheck.test(os) : false
}

const haproxyServiceLines = (
  options: RenderOptions,
): string => `${apiSocketUse.service}RuntimeDirectory=haproxy
RuntimeDirectoryPreserve=yes
# haproxy logs to the journal. Without its separate log socket, no mount namespace is created at each start.
BindReadOnlyPaths=
${mayCheckBeforeStart(options) ? '# The check of the distribution would not get the socket.\nExecStartPre=\n' : ''}`

const nginxServiceLines = `# No configuration check at each start, which would take time: quorate writes a valid configuration.
ExecStartPre=
# Debian's unit allows 5 s for a graceful stop that itself takes up to 5 s, so a stop with open connections could count as failed.
TimeoutStopSec=10
`

/**
 * After a crash, the proxy restarts within some hundredths of a second, without a limit of
 * attempts.
 */
export const renderProxyDropIn = (
  unit: 'haproxy' | 'nginx',
  options: RenderOptions,
): ManagedFile => ({
  path: `${unitDirectory}/${unit}.service.d/quorate.conf`,
  unit: `${unit}.service`,
  content: `[Unit]
Wants=quorate-network.service
After=quorate-network.service
${unit === 'haproxy' ? apiSocketUse.unit : ''}StartLimitIntervalSec=0

[Service]
Restart=always
RestartSec=10ms
${unit === 'haproxy' ? haproxyServiceLines(options) : nginxServiceLines}${options.lab ? '' : 'OOMScoreAdjust=-900\n'}`,
})
