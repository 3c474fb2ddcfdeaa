// Selects the root file system for the Debian release of a lab's machines. A label is the name of
// an artefact's directory in the bundle cache.

import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { defaults } from '../config/defaults.js'
import { type LabSystem, labSystems } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import { managers } from '../virtual-ip/managers.js'
import type { Bundle } from './bundle.js'
import { type Cache, openCache } from './cache.js'
import { labPackagesLabel } from './lab-packages.js'
import { type Pins, pinsDir, readPins } from './pins.js'
import { ensureRootfs, rootfsLabel } from './rootfs.js'
import { asDiskFull } from './space.js'

const suites: Record<LabSystem, string> = { 'debian-12': 'bookworm', 'debian-13': 'trixie' }

const readDebianPins = async (os: LabSystem, dir: string): Promise<Pins['debian']> => ({
  ...(await readPins(defaults.kubernetesVersion, dir)).debian,
  suite: suites[os],
})

/** Labels of the root file systems that `ensureLabRootfs` has created or would create. */
export const labRootfsLabels = (dir: string = pinsDir): Promise<string[]> =>
  Promise.all(labSystems.map(async (os) => rootfsLabel(await readDebianPins(os, dir))))

/** Labels of the artefacts that only some labs need, and that therefore belong to no bundle. */
export const listLabOnlyLabels = async (dir: string = pinsDir): Promise<string[]> => [
  ...(await labRootfsLabels(dir)),
  ...Object.values(suites).flatMap((suite) =>
    managers.map(({ packages }) => labPackagesLabel(suite, packages)),
  ),
]

/**
 * Detects a root file system that must not be reused because haproxy starts at boot. Earlier
 * quorate versions left it enabled if the computer had no systemctl.
 */
const startsBalancers = async (rootfs: string): Promise<boolean> =>
  (await readdir(join(rootfs, 'etc/systemd/system/multi-user.target.wants'))).includes(
    'haproxy.service',
  )

/**
 * Returns the root file system for new lab machines. The bundle contains Debian 12's. Others are
 * created when a lab first needs them. They do not affect binaries or images, which are the same
 * for every operating system, as on hosts. Throws root-filesystem-failed.
 */
export const ensureLabRootfs = async (
  bundle: Pick<Bundle, 'rootfs'>,
  os: LabSystem,
  {
    emit,
    signal,
    cache = openCache(),
    dir = pinsDir,
  }: { emit: Emit; signal?: AbortSignal | undefined; cache?: Cache; dir?: string },
): Promise<string> => {
  if (os === defaults.labSystem && bundle.rootfs && !(await startsBalancers(bundle.rootfs))) {
    return bundle.rootfs
  }

  return ensureRootfs(cache, await readDebianPins(os, dir), emit, signal ? { signal } : {}).catch(
    (error: unknown) => {
      throw asDiskFull(error, `the root file system in ${cache.root}`)
    },
  )
}
