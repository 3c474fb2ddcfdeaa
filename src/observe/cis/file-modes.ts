import { guestScript } from '../../machine/guest-script.js'
import type { Machine, RunOptions } from '../../machine/machine.js'
import { kubeletUnitPath } from '../../render/systemd.js'
import { kubeletConfigPath } from '../../render/worker-kubelet.js'
import type { FileMode } from './facts.js'

export const proxyKubeconfigPath = '/var/lib/kube-proxy/kubeconfig.conf'

const trees = ['/etc/kubernetes', '/etc/cni/net.d', `${kubeletUnitPath}.d`, '/var/lib/kubelet/pki']

/**
 * Modes and owners of the files of Kubernetes on a machine. Links are followed. `root` is for
 * tests.
 */
export const fileModesOn = async (
  machine: Pick<Machine, 'sh'>,
  etcdData: string | undefined,
  options: RunOptions,
  root = '',
): Promise<FileMode[]> => {
  const lines = (paths: readonly string[]): string => paths.map((path) => root + path).join('\n')
  const paths = [
    kubeletUnitPath,
    kubeletConfigPath,
    proxyKubeconfigPath,
    ...(etcdData ? [etcdData] : []),
  ]

  const { stdout } = await machine.sh(
    guestScript('observe/file-modes.sh', { trees: lines(trees), paths: lines(paths) }),
    options,
  )

  return [...stdout.matchAll(/([a-z]) (\d+) (\S+) ([^\0]+)\0/g)]
    .filter(([, type]) => type === 'f' || type === 'd')
    .map(([, type, mode = '', owner = '', found = '']) => {
      const path = found.slice(root.length)
      return {
        path,
        isFolder: type === 'd',
        mode: Number.parseInt(mode, 8),
        owner,
        isEtcdData: path === etcdData,
      }
    })
    .sort((a, b) => a.path.localeCompare(b.path))
}
