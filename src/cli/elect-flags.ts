import type { LockLocation } from '../elect/open-lock.js'
import { problemError } from '../model/problem.js'
import type { CommandInput, FlagSpec } from './command.js'

/** Flags for the name and the store of a lock, the same for all election commands. */
export const lockFlags: readonly FlagSpec[] = [
  { flags: '--lock <name>', about: 'Name of the lock; the same on every machine' },
  { flags: '--etcd <urls>', about: 'Store the lock in etcd: client URLs, comma-separated' },
  { flags: '--cacert <file>', about: 'CA certificate of the etcd servers' },
  { flags: '--cert <file>', about: 'Client certificate for etcd' },
  { flags: '--key <file>', about: 'Key of the client certificate' },
  { flags: '--prefix <text>', about: 'Key prefix in etcd', default: '/quorate/elect/' },
  {
    flags: '--kubeconfig <file>',
    about: 'Store the lock in a Kubernetes Lease; in a pod, the service account is the default',
  },
  { flags: '--context <name>', about: 'Context of the kubeconfig; default: the current one' },
  { flags: '--namespace <name>', about: 'Namespace of the Lease; default: that of the context' },
]

const toNonEmptyString = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' ? value : undefined

/** Reads the lock's name and store from the flags. Throws lock-options-invalid without --lock. */
export const parseLockFlags = (flags: CommandInput['flags']): LockLocation => {
  const name = toNonEmptyString(flags.lock)
  if (!name) throw problemError('lock-options-invalid', { what: '--lock NAME is missing' })

  const fields = [
    'etcd',
    'cacert',
    'cert',
    'key',
    'prefix',
    'kubeconfig',
    'context',
    'namespace',
  ] as const

  const location: LockLocation = { name }
  for (const field of fields) {
    const value = toNonEmptyString(flags[field])
    if (value !== undefined) location[field] = value
  }

  return location
}
