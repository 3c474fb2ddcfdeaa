// Builds a bundle's "layer": the tree of binaries that is copied to hosts, or mounted over the root
// file system of lab machines. `Pins` is the content of bundle.yaml.

import { chmod, copyFile, link, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { discardError } from '../base/trace.js'
import { createEmptySnapshot } from './empty-etcd.js'
import type { Pins } from './pins.js'

/**
 * Path of the snapshot of an empty etcd, below the root of the layer. Steps restore new members
 * from it.
 */
export const snapshotPath = 'usr/local/share/quorate/empty-etcd.db'

export const getBinaryVersions = ({
  modules,
  unpinned,
}: Pick<Pins, 'modules' | 'unpinned'>): Record<string, string> =>
  Object.fromEntries([
    ...(unpinned?.release.programs.map((name) => [name, unpinned.version]) ?? []),
    ...modules.flatMap((module) =>
      module.programs.map((binary) => [binary.as, `v${binary.version}`]),
    ),
  ])

/** The content of the file that lists the versions on a machine. */
export const formatVersions = (versions: Readonly<Record<string, string>>): string =>
  Object.entries(versions)
    .map(([name, version]) => `${name} ${version}\n`)
    .join('')

/**
 * Fills `dir`/root with the files that are mounted over the root file system of a machine:
 * binaries, their versions and, for a lab, an empty etcd snapshot. The binaries are hard links
 * to the cache, so they need no space.
 */
export const buildMachineLayer = async (
  dir: string,
  pins: Pins,
  getBinaryPath: (binary: string) => string,
  { forLab, signal }: { forLab: boolean; signal?: AbortSignal },
): Promise<void> => {
  const root = join(dir, 'root')
  for (const [directory, names] of Object.entries(pins.install)) {
    await mkdir(join(root, directory), { recursive: true })
    for (const name of names) {
      const from = getBinaryPath(name)
      const to = join(root, directory, name)
      await link(from, to).catch((error: unknown) => {
        discardError(error)
        return copyFile(from, to)
      })
      await chmod(to, 0o755)
    }
  }

  const shareDir = join(root, 'usr/local/share/quorate')
  await mkdir(shareDir, { recursive: true })
  await writeFile(join(shareDir, 'versions'), formatVersions(getBinaryVersions(pins)))
  if (forLab) {
    await createEmptySnapshot(join(root, snapshotPath), join(root, 'usr/local/bin'), signal)
  }
}
