import { guestScript } from '../../machine/guest-script.js'
import type { Machine, RunOptions } from '../../machine/machine.js'
import { kubeletUnitPath } from '../../render/systemd.js'
import { kubeletConfigPath } from '../../render/worker-kubelet.js'
import type { FileMode } from './facts.js'

export const proxyKubeconfigPath = '/var/lib/kube-proxy/kubeconfig.conf'

const directoryTrees = [
  '/etc/kubernetes',
  '/etc/cni/net.d',
  `${kubeletUnitPath}.d`,
  '/var/lib/kubelet/pki',
]

/**
 * Reads the modes and owners of the Kubernetes files on a machine, following symbolic links. `root`
 * is a path prefix for tests.
 */
export const readFileModes = async (
  machine: Pick<Machine, 'sh'>,
  etcdDataDirectory: string | undefined,
  options: RunOptions,
  root = '',
): Promise<FileMode[]> => {
  const formatPaths = (paths: readonly string[]): string =>
    paths.map((path) => root + path).join('\n')
  const paths = [
    kubeletUnitPath,
    kubeletConfigPath,
    proxyKubeconfigPath,
    ...(etcdDataDirectory ? [etcdDataDirectory] : []),
  ]

  const { stdout } = await machine.sh(
    guestScript('observe/file-modes.sh', {
      trees: formatPaths(directoryTrees),
      paths: formatPaths(paths),
    }),
    options,
  )

  return [...stdout.matchAll(/([a-z]) (\d+) (\S+) ([^\0]+)\0/g)]
    .filter(([, type]) => type === 'f' || type === 'd')
    .map(([, type, mode = '', owner = '', fullPath = '']) => {
      const path = fullPath.slice(root.length)
      return {
        path,
        isDirectory: type === 'd',
        mode: Number.parseInt(mode, 8),
        owner,
        isEtcdData: path === etcdDataDirectory,
      }
    })
    .sort((a, b) => a.path.localeCompare(b.path))
}
