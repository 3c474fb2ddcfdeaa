// The interface that each component implements for `quorate upgrade --only COMPONENT`.

import type { NewerVersion } from '../../../steps/newer-version.js'
import type { StepWork } from '../../../steps/step.js'
import type { Session } from '../../access/session.js'
import type { ApplyOptions, CommandOptions } from '../../options.js'
import type { Bundles } from '../../reconcile/install/bundles-by-architecture.js'

/** The new versions on one machine, or in the whole cluster. */
export interface MachineUpdate {
  machine?: string
  versions: NewerVersion[]
  /** Describes the new versions, and any work left by an interrupted update. */
  reason: string
}

/** The update of one component in a running cluster. Nothing was changed yet. */
export interface ComponentUpdate {
  /** Where an older version runs. */
  machines: MachineUpdate[]
  /**
   * An interrupted update has stopped a component. The cluster need not be healthy, because this
   * update repairs it.
   */
  continues?: boolean
  /** Prepares all machines. Interrupts nothing. */
  prepare?: () => Promise<void>
  /** Updates one machine, or the cluster. */
  work: StepWork
}

export type UpdateOptions = CommandOptions & Pick<ApplyOptions, 'source'>
export type FindUpdate = (
  session: Session,
  options: UpdateOptions,
  bundles: Bundles,
) => Promise<ComponentUpdate>
