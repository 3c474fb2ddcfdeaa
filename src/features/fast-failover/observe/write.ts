// Tests whether the API server would accept what the fast failover service sends for a lost node.

import { truncateMiddle } from '../../../client/kubernetes-error.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { guestFile } from '../../../package.js'
import { fastFailoverDirectory, fastFailoverScriptPath } from '../model.js'

/** `webhook` could not be called. With `admission`, a policy or a webhook has denied the write. */
export type RejectionCause = 'permission' | 'webhook' | 'admission'

/** The result of the dry run. The `text` of a rejection is the API server's own. */
export type WriteFacts =
  | { outcome: 'accepted'; podCount: number }
  | { outcome: 'rejected'; cause: RejectionCause; text: string }
  | { outcome: 'unknown'; text: string }

/** The service gives up on a kubectl after 10 s. */
const timeoutMs = 15_000

/** The first match counts. Other errors, such as a timeout, say nothing about the next request. */
const rejections: readonly [RejectionCause, RegExp][] = [
  ['webhook', /failed calling webhook/],
  ['admission', /denied (the )?request|^The pods? .* is invalid|^Error from server \(Invalid\)/i],
  ['permission', /is forbidden: User .* cannot /],
]

/** kubectl prints one error for each pod, and a policy's message can have several lines. */
const splitErrors = (stderr: string): string[] =>
  stderr
    .split(/^(?=Error from server|The \S+ ".*" is invalid|error: |Warning: )/m)
    .map((message) => truncateMiddle(message.replace(/[\s\p{Cc}]+/gu, ' ').trim()))
    .filter((message) => message !== '' && !message.startsWith('Warning: '))

const isAboutDeletedPod = (message: string): boolean =>
  /^Error from server \(NotFound\): pods "/.test(message)

/** Reads the output of guest/observe/fast-failover-write.pl. */
export const parseWriteResult = ({
  exit,
  stdout,
  stderr,
}: {
  exit: number
  stdout: string
  stderr: string
}): WriteFacts => {
  const errors = exit === 0 ? [] : splitErrors(stderr)
  for (const text of errors) {
    const [cause] = rejections.find(([, pattern]) => pattern.test(text)) ?? []
    if (cause) return { outcome: 'rejected', cause, text }
  }

  const otherError = errors.findLast((message) => !isAboutDeletedPod(message))
  if (otherError) return { outcome: 'unknown', text: otherError }
  if (exit !== 0 && errors.length === 0) return { outcome: 'unknown', text: `exit status ${exit}` }

  const podCount = Number(stdout) - errors.length
  return podCount > 0
    ? { outcome: 'accepted', podCount }
    : { outcome: 'unknown', text: 'no Service has a ready pod that it would take out' }
}

/** Runs the dry run on a control plane whose service is ready. Throws if it does not respond. */
export const testFastFailoverWrite = async (
  machine: Pick<Machine, 'sh'>,
  signal?: AbortSignal,
  paths = { service: fastFailoverScriptPath, directory: fastFailoverDirectory },
): Promise<WriteFacts> => {
  const program = guestFile('observe/fast-failover-write.pl')
  const script = guestScript('observe/fast-failover-write.sh', { program, ...paths })
  const options = { timeoutMs, allowFailure: true, ...(signal ? { signal } : {}) }

  return parseWriteResult(await machine.sh(script, options))
}
