import { gunzipSync } from 'node:zlib'
import { machinesDir } from '../../backup/manifest.js'
import { describeError } from '../../base/reason.js'
import { guestScript } from '../../machine/guest-script.js'
import { lastLine } from '../../machine/process.js'
import type { MachineSpec } from '../../model/cluster.js'
import { hasLogin } from '../../model/condition.js'
import type { ObservedMachine } from '../../model/observation.js'
import { problemError } from '../../model/problem.js'
import type { Session } from '../access/session.js'

const pathsOf = ({ proxy, keepalived, etcd }: ObservedMachine = {}): string[] => [
  '/etc/kubernetes',
  '/var/lib/kubelet/config.yaml',
  '/var/lib/kubelet/kubeadm-flags.env',
  ...(etcd ? ['/etc/etcd'] : []),
  ...(proxy ? [proxy.config] : []),
  ...(keepalived ? ['/etc/keepalived', keepalived.config] : []),
]

/**
 * The keys and the configuration of an observed cluster, as one archive for each machine that is
 * more than a worker. Warns of machines that are missing. Throws backup-without-keys if no control
 * plane was read.
 */
export const readObservedFiles = async ({
  cluster,
  ctx,
}: Pick<Session, 'cluster' | 'ctx'>): Promise<Record<string, Buffer>> => {
  const { fleet, signal, emit } = ctx

  const read = async ({ name }: MachineSpec): Promise<Buffer> => {
    if (!hasLogin(cluster, name)) throw new Error('quorate cannot log in')

    const script = guestScript('observe/cluster-files.sh', {
      paths: pathsOf(cluster.observed?.machines[name]).join('\n'),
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
  const responses = await Promise.all(
    machines.map(async (machine) => ({
      machine,
      answer: await read(machine).catch((error: unknown) => describeError(error)),
    })),
  )

  signal?.throwIfAborted()
  const planes = responses.filter(({ machine }) => machine.roles.includes('control-plane'))
  if (planes.every(({ answer }) => typeof answer === 'string')) {
    throw problemError('backup-without-keys', {
      reason: planes.map(({ machine, answer }) => `${machine.name}: ${answer}`).join('; '),
    })
  }

  const files: Record<string, Buffer> = {}
  for (const { machine, answer } of responses) {
    if (typeof answer === 'string') {
      emit({
        type: 'note',
        level: 'warning',
        text: `the backup lacks the files of ${machine.name}: ${answer}`,
      })
    }
    // A name in a tar archive has at most 100 bytes.
    else {
      files[`${machinesDir}${machine.name.length > 80 ? machine.address : machine.name}.tar.gz`] =
        answer
    }
  }

  return files
}
