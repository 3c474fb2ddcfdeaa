import { link } from 'node:fs/promises'
import { join } from 'node:path'
import { getLocalArch } from '../base/architecture.js'
import type { Emit } from '../model/event.js'
import { openCache } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { downloadReleases } from './from-releases.js'
import { fetchPublishedDigest } from './release-files.js'

/**
 * Downloads kubectl for the system and architecture of this computer, once. Throws download-failed
 * and digest-mismatch.
 */
export const ensureLocalKubectl = async (
  version: string,
  emit: Emit,
  signal: AbortSignal,
): Promise<string> => {
  const cache = openCache()
  const url = `https://dl.k8s.io/${version}/bin/${process.platform}/${getLocalArch()}/kubectl`

  // Releases are cached by digest, which only the server knows. Cache kubectl by URL too, so that
  // later calls need no network.
  const downloadKubectl = async (outDir: string): Promise<void> => {
    const pin = {
      name: 'kubectl',
      url,
      digest: await fetchPublishedDigest(url, { signal }),
      programs: ['kubectl'],
    }

    const { kubectl = '' } = await downloadReleases(
      cache,
      [pin],
      emit,
      { signal },
      { title: 'kubectl' },
    )

    await link(kubectl, join(outDir, 'kubectl'))
  }

  return join(
    await cache.produce(`own-kubectl-${computeCacheKey(url)}`, downloadKubectl, { signal }),
    'kubectl',
  )
}
