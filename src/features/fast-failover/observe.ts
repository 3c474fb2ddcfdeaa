import { fallBackTo } from '../../base/trace.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import { listPublicNames, parseLogLine } from '../../observe/components/log-line.js'
import type { FeaturePart } from '../../observe/parts.js'
import { fastFailoverReadyPath, fastFailoverUnit } from './model.js'

/** The fast failover service of a control plane that responds. */
export interface FastFailoverFacts {
  machine: string
  /** `ready` if the service works, and otherwise why not. Contains no secrets. */
  state: string
}

declare module '../../observe/live.js' {
  interface Live {
    fastFailover?: FastFailoverFacts[]
  }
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

export const fastFailoverParts = {
  'fast-failover': {
    collect: async (ctx) => {
      const requests = controlPlanes(ctx.cluster).map(({ name }) =>
        observeFastFailover(ctx.fleet.machine(name), ctx.cluster, ctx).catch(fallBackTo([])),
      )

      return { fastFailover: (await Promise.all(requests)).flat() }
    },
    spacing: 2,
    watchEveryMs: 15_000,
  },
} satisfies Record<string, FeaturePart>
