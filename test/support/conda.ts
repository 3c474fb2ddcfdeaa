import { join } from 'node:path'
import { runProcess } from '../../src/machine/process.js'
import { testCache } from './images.js'

/**
 * Directory with conda-forge's build of a version of Kubernetes. The first call on a computer
 * installs it into the cache, with micromamba.
 */
export const ensureCondaKubernetes = async (version: string): Promise<string> => {
  const dir = await testCache.produce(`kubernetes-${version}-${process.arch}`, async (out) => {
    const packages = ['client', 'node', 'server'].map((part) => `kubernetes-${part}=${version}`)
    await runProcess(
      [
        'micromamba',
        'create',
        '-y',
        '-q',
        '-p',
        join(out, 'env'),
        '-c',
        'conda-forge',
        ...packages,
      ],
      {
        timeoutMs: 1_200_000,
      },
    )
  })

  return join(dir, 'env/bin')
}
