import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { computeCacheKey } from '../../src/bundle/cache-key.js'
import { runProcess } from '../../src/machine/process.js'
import { testCache } from './images.js'

/**
 * Returns a directory with the binaries of these Go packages at one version. The first call on a
 * computer compiles them into the cache.
 */
export const ensureGoBinaries = (
  name: string,
  version: string,
  packages: Record<string, string>,
): Promise<string> =>
  testCache.produce(
    `${name}-${version}-${computeCacheKey(packages, process.arch)}`,
    async (out) => {
      const module = join(out, 'module')
      const go = (...args: string[]) =>
        runProcess(['env', '-C', module, 'CGO_ENABLED=0', 'go', ...args], { timeoutMs: 3_600_000 })

      await mkdir(module)
      await writeFile(join(module, 'go.mod'), 'module programs\n')
      await go('get', ...Object.values(packages).map((path) => `${path}@v${version}`))
      for (const [binary, path] of Object.entries(packages)) {
        await go('build', '-mod=mod', '-trimpath', '-o', join(out, binary), path)
      }
      await rm(module, { recursive: true })
    },
  )

export const ensureEtcdBinaries = (version: string): Promise<string> =>
  ensureGoBinaries('etcd', version, {
    etcd: 'go.etcd.io/etcd/server/v3',
    etcdctl: 'go.etcd.io/etcd/etcdctl/v3',
    etcdutl: 'go.etcd.io/etcd/etcdutl/v3',
  })

export const ensureContainerdBinaries = (version: string): Promise<string> =>
  ensureGoBinaries(
    'containerd',
    version,
    Object.fromEntries(
      ['containerd', 'containerd-shim-runc-v2', 'ctr'].map((name) => [
        name,
        `github.com/containerd/containerd/cmd/${name}`,
      ]),
    ),
  )
