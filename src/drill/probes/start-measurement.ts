import { defaultRates } from './clients/protocol.js'
import type { MeasuredCluster } from './measured-cluster.js'
import type { Measurement, MeasurementSink } from './measurement.js'
import { startPacedClients } from './paced-clients.js'
import { startSamplers } from './samplers/start.js'

/** Time for one round of each sampler, which finds the leaders and the virtual IP holder. */
const samplersReadyTimeoutMs = 10_000

/**
 * Starts everything that a drill measures: clients of all classes, and samplers for leaders, leases
 * and addresses. Throws the errors of `startPacedClients`.
 */
export const startMeasurement = async (
  access: MeasuredCluster,
  run: string,
  sink: MeasurementSink,
  signal: AbortSignal,
): Promise<Measurement> => {
  const controller = new AbortController()
  // The samplers start first, because the pace of the clients has to allow for their work.
  const samplers = startSamplers({ ...access, signal: controller.signal })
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
    controller.abort()
    throw error
  })

  const unknownRoles = await samplers.ready(samplersReadyTimeoutMs)
  for (const role of unknownRoles) sink.problem(`not seen yet: ${role}`)

  const { listUnresponsive, ...clientControls } = clients
  return {
    ...clientControls,
    intervals: () => {
      const { owners, unseen, etcdLeader, controllerManager, scheduler } = samplers.intervals()
      return {
        owners,
        unseen,
        leaders: [
          ...(access.kubeconfig ? [] : [{ name: 'etcd leader', intervals: etcdLeader }]),
          { name: 'controller-manager', intervals: controllerManager },
          { name: 'scheduler', intervals: scheduler },
        ],
      }
    },
    roles: () => samplers.roles(),
    listUnresponsiveSamplers: () => [
      ...samplers.listUnresponsiveSamplers(),
      ...listUnresponsive().map(
        ({ machine, lastOutput }) => `pods of ${machine}${lastOutput ? ` (${lastOutput})` : ''}`,
      ),
    ],
    stop: async () => {
      controller.abort()
      await clients.stop()
    },
  }
}
