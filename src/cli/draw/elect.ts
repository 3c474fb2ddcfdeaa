import type { ElectEvent } from '../../elect/event.js'

const stopReasons: Record<Extract<ElectEvent, { type: 'ending' }>['why'], string> = {
  asked: 'stopping',
  deadline: 'the lease was not renewed in time',
  alone: 'quorate elect has stopped',
  leftover: 'its main process has exited',
}

/** Formats an election event as a line of text without a newline. */
export const describeElectEvent = (event: ElectEvent): string => {
  switch (event.type) {
    case 'standing-by':
      return event.holder
        ? `standing by: ${event.holder.identity} is active${event.holder.token ? ` (token ${event.holder.token})` : ''}`
        : 'no machine is active'
    case 'unreachable':
      return `no response from ${event.endpoint}: ${event.reason}`
    case 'elected':
      return `elected, token ${event.token}, lease ${event.ttlMs / 1000} s`
    case 'started':
      return `COMMAND runs (pid ${event.pid})`
    case 'renewal-failed':
      return event.leftMs > 0
        ? `could not renew at ${event.endpoint}: ${event.reason}; ${(event.leftMs / 1000).toFixed(1)} s left`
        : `could not renew at ${event.endpoint}: ${event.reason}`
    case 'ending':
      return `${event.signal} to COMMAND: ${stopReasons[event.why]}`
    case 'ended':
      return event.signal
        ? `COMMAND terminated by ${event.signal}`
        : `COMMAND exited with status ${event.code ?? 'unknown'}`
    case 'lost':
      return event.reason === 'taken'
        ? 'another machine has taken the lock'
        : 'stepped down: the lease was not renewed in time'
    case 'stuck':
      return 'COMMAND cannot be killed and the lease is over: only the fencing token protects now'
    case 'orphans-ended':
      return `stopped processes of an earlier run: ${event.pids.join(', ')}`
    case 'no-death-signal':
      return 'setpriv of util-linux is missing: COMMAND keeps running if quorate is killed'
    case 'released':
      return 'the lock is free'
    case 'release-failed':
      return `could not release the lock (${event.reason}); it expires by itself`
    case 'status-failed':
      return `could not write the status file: ${event.reason}`
    case 'hook-failed':
      return `--${event.hook} failed: ${event.reason}`
  }
}
