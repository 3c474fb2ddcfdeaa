import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import type { Cluster } from '../../../model/cluster.js'
import { listPublicNames, parseLogLine } from '../../../observe/components/log-line.js'
import { fastFailoverReadyPath, fastFailoverUnit } from '../model.js'

/** The fast failover service of a control plane that responds. */
export interface FastFailoverFacts {
  machine: string
  /** `ready` if the service works, and otherwise why not. Contains no secrets. */
  state: string
}

/** Throws if the machine does not respond. */
export const observeFastFailover = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  cluster: Cluster,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal | undefined },
): Promise<FastFailoverFacts> => {
  const script = guestScript('observe/fast-failover.sh', {
    unit: fastFailoverUnit,
    ready: fastFailoverReadyPath,
  })
  const { stdout } = await machine.sh(script, {
    timeoutMs: deadlineMs,
    ...(signal ? { signal } : {}),
  })

  const [state, logLine = ''] = stdout.split('\n')
  if (state === 'ready') return { machine: machine.name, state }
  if (state === 'inactive') return { machine: machine.name, state: 'stopped' }

  const { text } = parseLogLine(logLine, listPublicNames(cluster))
  return { machine: machine.name, state: text ? `does not start: ${text}` : 'starting' }
}
