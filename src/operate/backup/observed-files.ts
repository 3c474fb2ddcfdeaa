// An observed cluster is not managed by quorate, so its keys and configuration are not stored
// locally. For a backup, they are read from its machines.

import { gunzipSync } from 'node:zlib'
import { machinesDir } from '../../backup/manifest.js'
import { describeError } from '../../base/describe-error.js'
import { guestScript } from '../../machine/guest-script.js'
import { lastLine } from '../../machine/process.js'
import type { MachineSpec } from '../../model/cluster.js'
import { hasLogin } from '../../model/condition.js'
import type { ObservedMachine } from '../../model/observation.js'
import { problemError } from '../../model/problem.js'
import type { Session } from '../access/session.js'

const listConfigPaths = ({ proxy, keepalived, etcd }: ObservedMachine = {}): string[] => [
  '/etc/kubernetes',
  '/var/lib/kubelet/config.yaml',
  '/var/lib/kubelet/kubeadm-flags.env',
  ...(etcd ? ['/etc/etcd'] : []),
  ...(proxy ? [proxy.config] : []),
  ...(keepalived ? ['/etc/keepalived', keepalived.config] : []),
]

/** A name in a tar archive has at most 100 bytes, so the address replaces a long machine name. */
const getArchiveName = ({ name, address }: MachineSpec): string =>
  `${machinesDir}${name.length > 80 ? address : name}.tar.gz`

/**
 * Reads the keys and the configuration of an observed cluster, as one archive for each machine that
 * has a role other than worker. Warns of machines that cannot be read. Throws backup-without-keys
 * if no control plane was read.
 */
export const readObservedFiles = async ({
  cluster,
  ctx,
}: Pick<Session, 'cluster' | 'ctx'>): Promise<Record<string, Buffer>> => {
  const { fleet, signal, emit } = ctx

  const readArchive = async ({ name }: MachineSpec): Promise<Buffer> => {
    if (!hasLogin(cluster, name)) throw new Error('quorate cannot log in')

    const script = guestScript('observe/cluster-files.sh', {
      paths: listConfigPaths(cluster.observed?.machines[name]).join('\n'),
    })
    const { stdout, stderr } = await fleet
      .machine(name)
      .sh(script, { timeoutMs: 60_000, ...(signal ? { signal } : {}) })
    if (lastLine(stderr) === 'tar failed') throw new Error(stderr.trim().split('\n')[0])

    const archive = Buffer.from(stdout, 'base64')
    // Throws if the output was cut off.
    gunzipSync(archive)
    return archive
  }

  const machines = cluster.machines.filter(({ roles }) => roles.some((role) => role !== 'worker'))
  const results = await Promise.all(
    machines.map(async (machine) => {
      try {
        return { machine, archive: await readArchive(machine) }
      } catch (error) {
        return { machine, failure: describeError(error) }
      }
    }),
  )
  signal?.throwIfAborted()

  const controlPlaneResults = results.filter(({ machine }) =>
    machine.roles.includes('control-plane'),
  )
  if (controlPlaneResults.every(({ archive }) => !archive)) {
    const failures = controlPlaneResults.map(
      ({ machine, failure }) => `${machine.name}: ${failure}`,
    )
    throw problemError('backup-without-keys', { reason: failures.join('; ') })
  }

  const files: Record<string, Buffer> = {}
  for (const { machine, archive, failure } of results) {
    if (archive) {
      files[getArchiveName(machine)] = archive
    } else {
      const text = `the backup lacks the files of ${machine.name}: ${failure}`
      emit({ type: 'note', level: 'warning', text })
    }
  }

  return files
}
