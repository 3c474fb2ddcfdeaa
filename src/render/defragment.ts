// Renders the daily systemd timer that defragments a machine's etcd member.

import type { MachineSpec } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'
import { etcdClientUrl, etcdDataDir } from './etcd.js'

export const defragmentTimer = 'quorate-defragment.timer'
export const defragmentUnits = [defragmentTimer, 'quorate-defragment.service']

/**
 * A member serves no requests while it is defragmented, so it must free at least this much space.
 * etcd reuses free pages, so a store with many changes does not need it.
 */
export const minReclaimableSpace = { bytes: 100 * 1024 ** 2, percent: 45 }

/**
 * Space that a member needs on its disk besides the new file: two WAL files, which etcd may create
 * meanwhile.
 */
export const reserveBytes = 128 * 1024 ** 2

type Member = Pick<MachineSpec, 'address'>

/** Settings of guest/services/defragment.sh. */
export const defragmentSettings = (
  machine: Member,
  members: readonly Member[],
): Record<string, string | number> => ({
  MEMBER: etcdClientUrl(machine),
  ETCD: members.map(etcdClientUrl).join(' '),
  DATA: etcdDataDir,
  FREE_BYTES: minReclaimableSpace.bytes,
  FREE_PERCENT: minReclaimableSpace.percent,
  RESERVE_BYTES: reserveBytes,
})

/**
 * Files that defragment the member of this machine without an operator. Not for a single member,
 * because no other one would serve meanwhile. The unit that runs the member starts the timer.
 */
export const defragmentFiles = (machine: Member, members: readonly Member[]): ManagedFile[] => [
  { path: `${libexec}/defragment`, content: guestFile('services/defragment.sh'), mode: 0o755 },
  {
    path: '/etc/systemd/system/quorate-defragment.service',
    content: `[Unit]
Description=Returns free space of the etcd store to the disk

[Service]
Type=oneshot
${Object.entries(defragmentSettings(machine, members))
  .map(([name, value]) => `Environment="${name}=${value}"`)
  .join('\n')}
ExecStart=${libexec}/defragment
`,
  },
  {
    path: `/etc/systemd/system/${defragmentTimer}`,
    unit: defragmentTimer,
    content: `[Unit]
Description=Daily check for free space in the etcd store

[Timer]
OnCalendar=01:00
# Different times on different machines.
RandomizedDelaySec=2h
FixedRandomDelay=yes
`,
  },
]
