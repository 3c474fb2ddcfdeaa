import type { ProtectionName } from '../../config/protections/protections.js'
import { policyConditions } from '../../features/addons/operate/policy-default.js'
import { volumeConditions } from '../../features/addons/operate/volume-conditions.js'
import { findEncryptionObstacle } from '../../features/encryption/operate/obstacle.js'
import type { Cluster } from '../../model/cluster.js'
import type { ChangeContext } from '../change/context.js'
import type { PlanOptions } from '../options.js'
import type { ProviderName } from '../state/state.js'

/** What the default of a protection depends on, apart from the health of the cluster. */
export interface Conditions {
  /** Adapts the default, which `cluster` already has, to what the machines can do. */
  adapt?: (cluster: Cluster, providerName: ProviderName) => Promise<Cluster>
  /**
   * Why switching it on would cost an existing cluster an outage or a loss, as a clause. It then
   * waits until the file names the field. `context` is that of the healthy cluster without the
   * protection, and `desired` has it.
   */
  findObstacle?: (
    context: ChangeContext<PlanOptions>,
    desired: Cluster,
  ) => Promise<string | undefined> | string | undefined
}

export const conditions: Record<ProtectionName, Conditions> = {
  backups: {},
  encryption: {
    findObstacle: findEncryptionObstacle,
  },
  networkPolicies: policyConditions,
  volumeRetention: volumeConditions,
}
