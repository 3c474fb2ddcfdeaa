import { existsSync } from 'node:fs'
import type { Cgroups } from './cgroups.js'
import { createCgroupsV1 } from './cgroups-v1.js'
import { createCgroupfsCgroups, createSystemdCgroups } from './cgroups-v2.js'

/**
 * Selects the implementation for the control groups of this computer. Version 2 if it is the only
 * hierarchy; hybrid systems have the controllers in version 1 and an empty version 2. `lab` is the
 * name of the groups; `root` is for tests.
 */
export const detectCgroups = (lab: string, root = ''): Cgroups => {
  const base = `${root}/sys/fs/cgroup`
  if (!existsSync(`${base}/cgroup.controllers`)) return createCgroupsV1(lab, base)

  // sd_booted(3)
  return existsSync(`${root}/run/systemd/system`)
    ? createSystemdCgroups(lab, base)
    : createCgroupfsCgroups(lab, base)
}
