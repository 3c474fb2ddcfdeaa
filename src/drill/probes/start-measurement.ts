import { defaultRates } from './clients/protocol.js'
import type { MeasuredCluster } from './measured-cluster.js'
import type { Measurement, Sink } from './measurement.js'
import { startPacedClients } from './paced-clients.js'
import { startSamplers } from './samplers/start.js'

/** One round of each sampler finds leader, leases and holder. */
const readyMs = 10_000

/**
 * Starts everything that a drill measures: clients of all classes, and samplers for leaders, leases
 * and addresses. Throws the errors of `startPacedClients`.
 */
export const startMeasurement = async (
  access: MeasuredCluster,
  run: string,
  sink: Sink,
  signal: AbortSignal,
): Promise<Measurement> => {
  const over = new AbortController()
  // They start first, because the pace of the clients has to allow for their work.
  const samplers = startSamplers({ ...access, signal: over.signal })
  const listeners = {
    onOperation: sink.operation,
    onWatchEvent: sink.watchEvent,
    onProblem: sink.problem,
  }

  const clients = await startPacedClients(access, {
    run,
    rates: defaultRates,
    signal,
    ...listeners,
  }).catch((error: unknown) => {
    over.abort()
    throw error
  })

  for (const what of await samplers.ready(readyMs)) sink.problem(`not seen yet: ${what}`)
  const { silent, ...sending } = clients
  return {
    ...sending,
    intervals: () => {
      const { owners, unseen, etcdLeader, controllerManager, scheduler } = samplers.intervals()
      return {
        owners,
        unseen,
        leaders: [
          { name: 'etcd leader', intervals: etcdLeader },
          { name: 'controller-manager', intervals: controllerManager },
          { name: 'scheduler', intervals: scheduler },
        ],
      }
    },
    roles: () => samplers.roles(),
    blind: () => [
      ...samplers.blind(),
      ...silent().map(({ machine, says }) => `pods of ${machine}${says ? ` (${says})` : ''}`),
    ],
    stop: async () => {
      over.abort()
      await clients.stop()
    },
  }
}
