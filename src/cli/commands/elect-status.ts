import type { Holder } from '../../elect/lock.js'
import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { lockFlags, parseLockFlags } from '../elect-flags.js'
import { outputFlag, printStructured } from '../output/format.js'

const printHolder = async (
  lock: string,
  holder: Holder | undefined,
  output: unknown,
  context: Context,
): Promise<void> => {
  const status = { lock, held: holder !== undefined, ...(holder ? { holder } : {}) }
  if (await printStructured(status, output, context)) return

  if (output === 'name') {
    context.out.write(holder ? `${holder.identity}\n` : '')
    return
  }

  const { formatTable } = await import('../output/table.js')
  const lease = holder?.ttlMs ? `${holder.ttlMs / 1000}s` : undefined
  const row = [lock, holder?.identity, holder?.token, holder?.since, lease]
  context.out.write(formatTable(['LOCK', 'ACTIVE', 'TOKEN', 'SINCE', 'LEASE'], [row]))
}

export const electStatus = defineCommand({
  path: 'elect-status',
  summary: 'Show which machine holds the lock of an election',
  about:
    'Reads the current holder from a quorum of the store. Does not take part in the election. Exits with 4 if no machine is active.',
  flags: [
    ...lockFlags,
    outputFlag(
      ['text', 'json', 'yaml', 'name'],
      'A table, data, or only the name of the active machine',
    ),
  ],
  examples: [
    {
      run: 'quorate elect-status --lock reports --etcd http://127.0.0.1:2379',
      comment: 'which machine is active?',
    },
    {
      run: 'quorate elect-status --lock mailer --kubeconfig /etc/mailer/kubeconfig -o json',
      comment: 'for scripts',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 4, 5],
  run: async (input, context) => {
    const [
      { createElectionCandidate, openLock },
      { describeError },
      { TransportError },
      { EtcdError },
    ] = await Promise.all([
      import('../../elect/open-lock.js'),
      import('../../base/describe-error.js'),
      import('../../client/transport.js'),
      import('../../client/etcd-error.js'),
    ])

    const location = parseLockFlags(input.flags)
    const lock = openLock(location, createElectionCandidate(), 5000, context.env)
    // After an error, an etcd lock switches to its next endpoint, so allow one attempt per
    // endpoint. A Kubernetes Lease gets one retry.
    const maxAttempts = location.etcd?.split(',').length ?? 2

    try {
      for (let attemptsLeft = maxAttempts; ; attemptsLeft--) {
        const { endpoint } = lock
        try {
          const holder = await lock.read({ deadlineMs: 3000 })
          await printHolder(location.name, holder, input.flags.output, context)
          return holder ? 0 : 4
        } catch (cause) {
          // An etcd member without a leader responds with an error. Retry that like a connection
          // failure.
          const isUnavailable =
            cause instanceof TransportError ||
            (cause instanceof EtcdError && cause.outcome === 'unknown')
          if (!isUnavailable) throw cause
          if (attemptsLeft <= 1) {
            const endpoints = location.etcd ?? endpoint
            throw problemError(
              'lock-store-unreachable',
              { endpoint: endpoints, lock: location.name, reason: describeError(cause) },
              { cause },
            )
          }

          const { discardError } = await import('../../base/trace.js')
          discardError(cause)
        }
      }
    } finally {
      lock.close()
    }
  },
})
