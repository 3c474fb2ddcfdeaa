// Renders containerd's configuration and systemd unit. On an existing host (`isHost`), quorate's
// settings are merged with the user's config.toml at each start. Lab machines pull their images
// through the lab's registry mirror.

import type { Cluster } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'
import { renderAfterMounts } from './disks.js'
import { environmentLines, goEnvironment } from './environment.js'
import { isLabMachine, type RenderOptions } from './options.js'
import { proxyEnvironmentPath, proxyFiles } from './proxy.js'
import { labMirrorUrl, registriesDir, registryFiles } from './registries.js'

export { labRegistryPort } from './registries.js'

export const containerdMainConfigPath = '/etc/containerd/config.toml'

/**
 * On a host, the main file belongs to the user. guest/services/containerd-config.sh adds
 * quorate's.
 */
export const containerdConfigPath = ({ isHost }: RenderOptions): string =>
  isHost ? '/etc/containerd/quorate.toml' : containerdMainConfigPath

const combineScriptPath = `${libexec}/containerd-config`
const combinedPath = '/run/quorate-containerd/config.toml'
export const containerdUnitPath = '/etc/systemd/system/containerd.service'
export const registriesScriptPath = `${libexec}/containerd-registries`
const labRegistriesDir = '/etc/containerd/certs.d'
/** The image of the pause container, as in bundle/bundle.yaml. */
export const pauseImage = 'registry.k8s.io/pause:3.10.2'

/** Which of the optional files the machine has. */
interface PullSettings {
  registries?: boolean
  proxy?: boolean
}

const localPulls = `
# The transfer service, which pulls otherwise, reads the registries from one folder only.
[plugins.'io.containerd.cri.v1.images']
  use_local_image_pull = true
`

const renderHostSettings = ({
  registries,
}: PullSettings): string => `# The folders and the socket that quorate and the kubelet use.
root = '/var/lib/containerd'
state = '/run/containerd'
# Otherwise, containerd would run without Kubernetes if the owner's configuration has an error.
required_plugins = ['io.containerd.grpc.v1.cri']

[plugins.'io.containerd.server.v1.grpc']
  address = '/run/containerd/containerd.sock'
${registries ? localPulls : ''}`

const renderLabRegistrySettings = ({ registries }: PullSettings): string => {
  if (registries) {
    return `${localPulls}
[plugins.'io.containerd.cri.v1.images'.registry]
  config_path = '${registriesDir}:${labRegistriesDir}'
`
  }

  return `
# The default is a list of folders, which containerd 2.4 passes to its transfer service as one path.
[plugins.'io.containerd.cri.v1.images'.registry]
  config_path = '${labRegistriesDir}'
`
}

export const renderContainerdConfig = (
  { lab, isHost }: RenderOptions,
  pulls: PullSettings = {},
): string => `# Written by quorate; changes here are overwritten.
version = 4
${isHost ? renderHostSettings(pulls) : renderLabRegistrySettings(pulls)}
[plugins.'io.containerd.cri.v1.images'.pinned_images]
  sandbox = '${pauseImage}'

[plugins.'io.containerd.cri.v1.runtime'.cni]
  bin_dirs = ['/opt/cni/bin']
  conf_dir = '/etc/cni/net.d'

[plugins.'io.containerd.cri.v1.runtime']
  # The same interval as the requests of kubelet. By default, every container is checked every second, which takes a tenth of a processor for ten pods.
  stats_collect_period = '10s'
${
  lab
    ? `  # A lab machine cannot lower an OOM score, and has no AppArmor.
  restrict_oom_score_adj = true
  disable_apparmor = true
`
    : `
[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
  # systemd manages all cgroups of the machine.
  SystemdCgroup = true
`
}`

const renderStartLines = ({ isHost }: RenderOptions, registries: boolean | undefined): string => {
  if (!isHost) return 'ExecStart=/usr/local/bin/containerd'

  const addRegistries = registries
    ? `ExecStartPre=${registriesScriptPath} ${combinedPath} ${registriesDir}\n`
    : ''

  return `# The combined configuration can contain passwords of registries.
RuntimeDirectory=quorate-containerd
RuntimeDirectoryMode=0700
ExecStartPre=${combineScriptPath} ${combinedPath}
${addRegistries}ExecStart=/usr/local/bin/containerd --config ${combinedPath}`
}

export const renderContainerdUnit = (
  options: RenderOptions,
  { registries, proxy }: PullSettings = {},
): string => `[Unit]
Description=containerd, which runs the containers of the cluster
Wants=quorate-network.service
After=network.target quorate-network.service
${renderAfterMounts('/var/lib/containerd')}

[Service]
Type=notify
${environmentLines(goEnvironment(options))}${proxy ? `EnvironmentFile=-${proxyEnvironmentPath}\n` : ''}${renderStartLines(options, registries)}
Delegate=yes
# Containers continue to run while containerd restarts.
KillMode=process
Restart=always
RestartSec=100ms
LimitNOFILE=${options.lab ? 20000 : 1048576}
TasksMax=infinity
${options.lab ? '' : 'OOMScoreAdjust=-999\n'}
[Install]
WantedBy=multi-user.target
`

/**
 * Lab machines send every pull to the registry of their lab. containerd reads this file for each
 * pull.
 */
const labMirrorFile = (cluster: Cluster): ManagedFile => ({
  path: `${labRegistriesDir}/_default/hosts.toml`,
  content: `# Written by quorate; changes here are overwritten.
server = '${labMirrorUrl(cluster)}'
capabilities = ['pull', 'resolve']
`,
})

/** containerd's configuration and unit, with its registry and HTTP proxy settings. */
export const containerdFiles = (cluster: Cluster, options: RenderOptions): ManagedFile[] => {
  const unit = 'containerd.service'
  const registryConfigs = registryFiles(cluster, options)
  const proxyConfigs = proxyFiles(cluster, options)
  const pulls = { registries: registryConfigs.length > 0, proxy: proxyConfigs.length > 0 }

  const script = (path: string, name: string): ManagedFile => ({
    path,
    content: guestFile(`services/${name}.sh`),
    mode: 0o755,
    unit,
  })

  return [
    { path: containerdConfigPath(options), content: renderContainerdConfig(options, pulls), unit },
    { path: containerdUnitPath, content: renderContainerdUnit(options, pulls), unit },
    ...(options.isHost ? [script(combineScriptPath, 'containerd-config')] : []),
    ...(options.isHost && pulls.registries
      ? [script(registriesScriptPath, 'containerd-registries')]
      : []),
    ...(isLabMachine(options) ? [labMirrorFile(cluster)] : []),
    ...registryConfigs,
    ...proxyConfigs,
  ]
}
