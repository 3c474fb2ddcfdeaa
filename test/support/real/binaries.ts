import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'

export interface RealBinaries {
  /** Root file system with haproxy, keepalived and nginx. `/` is this computer's own. */
  root: string
  /** Directory with kubeadm, etcd, etcdctl and containerd. */
  bin?: string
}

/**
 * Finds the real binaries: in the bundle, which the runner builds before these tests, or at
 * the paths in two environment variables. Tests whose binary is missing are skipped with a message.
 */
export const findRealBinaries = async (): Promise<RealBinaries> => {
  const bin = process.env.QUORATE_TEST_PROGRAMS
  const root = process.env.QUORATE_TEST_ROOTFS
  if (bin || root) return { root: root ?? '/', ...(bin && existsSync(bin) ? { bin } : {}) }
  if (process.getuid?.() !== 0) return { root: '/' }

  const bundle = await ensureBundle({
    kubernetesVersion: defaults.kubernetesVersion,
    source: 'auto',
    emit: () => undefined,
  })

  return { root: bundle.rootfs ?? '/', bin: join(bundle.layer, 'usr/local/bin') }
}
