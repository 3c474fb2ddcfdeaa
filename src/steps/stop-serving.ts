import { guestScript } from '../machine/guest-script.js'
import { drainSeconds } from '../render/api-server-shutdown.js'
import { managers } from '../virtual-ip/managers.js'

const vipManagerLines = managers
  .map(({ changes, units }) => [changes.config, ...units].join(' '))
  .join('\n')

const controlPlaneComponents = 'kube-apiserver,kube-controller-manager,kube-scheduler'

/**
 * Shell script that stops the services of a machine (guest/steps/stop-serving.sh). `etcd` must be
 * false if the other members need this member for a quorum.
 */
export const renderStopServingScript = ({ etcd }: { etcd: boolean }): string =>
  guestScript(
    'steps/stop-serving.sh',
    {
      programs: etcd ? `${controlPlaneComponents} etcd` : controlPlaneComponents,
      patience: drainSeconds,
      managers: vipManagerLines,
    },
    'faults/functions.sh',
  )

/** Allows for two groups of components, which can each use the whole grace period. */
export const stopServingTimeoutMs = 2.5 * drainSeconds * 1000
