import { etcdConfigPath } from '../../../render/etcd.js'
import { withEtcdMajority, withEtcdTools } from '../conditions.js'
import { losesComponent, losesNothing } from '../failure-domains.js'
import type { FaultContext, FaultSpec, ScriptParameters } from '../fault.js'

/** The store can grow by this much before it reaches its quota. */
const quotaHeadroomBytes = 2 * 1024 * 1024

/**
 * By default, the kubelet evicts pods when less than 15% of its image filesystem is free, so the
 * fault leaves 16% free on hosts (machines with `ssh`). Lab kubelets do not evict.
 */
const buildDiskParameters = ({ machine }: FaultContext): ScriptParameters => ({
  keep_free_percent: machine.ssh ? 16 : 1,
})

const storageDefaults = {
  category: 'storage',
  settleMs: 2000,
  holdMs: 10_000,
  expects: { redundancyMs: 180_000 },
  requires: withEtcdMajority,
  alsoRequires: [withEtcdTools],
  riskOnHosts:
    'it changes the data or the disk of an etcd member, and a failed revert needs manual repair',
} as const

/**
 * Faults in an etcd member's disk or data. For a full or hanging disk, the member gets its own loop
 * device, so that other processes are not affected.
 */
export const storageFaults: readonly FaultSpec[] = [
  {
    ...storageDefaults,
    id: 'etcd-disk-full',
    tools: ['mkfs.ext4'],
    title: 'Disk of the etcd leader full',
    description: 'Its file system is full. A member that cannot write must not block the others.',
    victim: 'etcd leader',
    mechanism: { kind: 'script', script: 'fill-etcd-disk', parameters: buildDiskParameters },
    activeWhen: 'a write of 4 KiB to its file system is refused',
    revertedWhen: 'it serves and votes, from its own disk again',
    lost: losesNothing,
    predicted: 'etcd-leader-stuck',
  },
  {
    ...storageDefaults,
    id: 'etcd-disk-hang',
    tools: ['mkfs.ext4'],
    title: 'Disk of the etcd leader hangs',
    description:
      'Writes never finish, but the network still works, so the member seems to be alive.',
    victim: 'etcd leader',
    mechanism: { kind: 'script', script: 'hang-etcd-disk', parameters: buildDiskParameters },
    activeWhen: 'a write to its file system does not return',
    revertedWhen: 'it serves and votes, from its own disk again',
    lost: losesNothing,
    predicted: 'etcd-leader-stuck',
  },
  {
    ...storageDefaults,
    id: 'etcd-quota',
    title: 'etcd at its space quota',
    description:
      'One database reaches its quota, and etcd rejects all writes until space is freed. Reads must continue.',
    victim: 'etcd follower',
    mechanism: {
      kind: 'script',
      script: 'exceed-etcd-quota',
      parameters: ({ id }) => ({ id, config: etcdConfigPath, room_bytes: quotaHeadroomBytes }),
    },
    activeWhen: 'the alarm NOSPACE is active, and a write was rejected because of it',
    revertedWhen: 'the alarm is cleared, and the member serves and votes',
    lost: losesNothing,
    predicted: 'nothing',
    expects: {
      ...storageDefaults.expects,
      also: {
        writes: 'unbounded',
        'controller-manager at work': 'unbounded',
        'scheduler at work': 'unbounded',
      },
      detectedByCheck: 'etcd/no-alarm',
    },
    holdMs: 4000,
  },
  {
    ...storageDefaults,
    id: 'etcd-wiped',
    title: 'Data of an etcd member wiped',
    description:
      'The member must not start with an empty database. It is removed, and joins again as a learner.',
    victim: 'etcd follower',
    mechanism: { kind: 'script', script: 'wipe-etcd-data', parameters: () => ({}) },
    activeWhen: 'its data directory was emptied and it does not serve',
    revertedWhen: 'it serves and votes again',
    lost: losesComponent('etcd member'),
    predicted: 'etcd-follower-lost',
  },
  {
    ...storageDefaults,
    id: 'etcd-bit-flip',
    title: 'One bit flipped in the store of an etcd member',
    description:
      'Database pages have no checksums. The comparison with other members must detect it before the member serves.',
    victim: 'etcd follower',
    mechanism: { kind: 'script', script: 'flip-etcd-bit', parameters: () => ({}) },
    activeWhen: 'the byte differs in its database, and it does not serve',
    revertedWhen: 'it serves and votes again, with a copy of the data',
    lost: losesComponent('etcd member'),
    predicted: 'etcd-follower-lost',
  },
]
