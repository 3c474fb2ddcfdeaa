import { join } from 'node:path'
import { runProcess } from '../../../src/machine/process.js'
import { testCache } from '../images.js'

const version = '4.2.0'

const isOnPath = async (command: string): Promise<boolean> =>
  (
    await runProcess(['sh', '-c', 'command -v "$0"', command], {
      timeoutMs: 10_000,
      allowFailure: true,
    })
  ).exit === 0

/**
 * Returns the local helm, or installs it once into the cache, because Debian does not package it.
 */
export const findHelm = async (): Promise<string> => {
  if (await isOnPath('helm')) return 'helm'

  const dir = await testCache.produce(`helm-${version}-${process.arch}`, async (out) => {
    const limit = { timeoutMs: 1_200_000 }
    const prefix = join(out, 'helm')
    if (await isOnPath('micromamba')) {
      await runProcess(
        [
          'micromamba',
          'create',
          '-y',
          '-q',
          '-p',
          prefix,
          '-c',
          'conda-forge',
          `kubernetes-helm=${version}`,
        ],
        limit,
      )
    } else if (await isOnPath('go')) {
      await runProcess(
        [
          'env',
          `GOBIN=${prefix}/bin`,
          'CGO_ENABLED=0',
          'go',
          'install',
          `helm.sh/helm/v4/cmd/helm@v${version}`,
        ],
        limit,
      )
    } else {
      throw new Error('this test needs helm: install it, or micromamba or Go to get it with')
    }
  })

  return join(dir, 'helm/bin/helm')
}
