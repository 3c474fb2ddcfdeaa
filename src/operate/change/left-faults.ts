import { waitForChecks } from '../../check/wait.js'
import { repairedWithinMs } from '../../drill/drill-faults.js'
import { undoOpenFaults } from '../../drill/faults/undo-open.js'
import { type MachineSpec, sameMachine } from '../../model/cluster.js'
import { reachedAs, type Target, targetOf } from '../access/place.js'
import { withSession } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { observing } from './claims-work.js'
import { type Identified, unreachableOf } from './identify.js'

/**
 * Reverts what a killed drill left on the machines, and waits until the cluster has recovered. To
 * be called before a change, with the lock of the cluster. Otherwise the change could interrupt a
 * second machine, or the timer of the fault could repair a machine while it is changed.
 */
export const revertLeftFaults = async (
  identified: Identified,
  { cluster, fleet, provider, state }: Target,
  options: CommandOptions,
): Promise<void> => {
  const [running] = identified.files
  // A drill refuses to start instead.
  if (!running || identified.intent.kind === 'drill') return

  const isMember = (machine: MachineSpec): boolean =>
    running.machines.some((other) => sameMachine(machine, other))

  const machines = cluster.machines.filter(
    (machine) => isMember(machine) && !unreachableOf(identified).includes(machine.name),
  )
  if (machines.length === 0) return

  // The change itself reports machines that do not respond.
  const found = (
    await undoOpenFaults({ cluster: { ...cluster, machines }, fleet, ...provider.faultAccess })
  ).filter(({ id }) => id !== '?')

  for (const { machine, what, ok } of found) {
    options.emit({
      type: 'note',
      level: 'warning',
      text: `left by a drill, ${ok ? 'reverted' : 'not reverted'}: ${machine}: ${what}`,
    })
  }

  if (!found.some(({ ok }) => ok)) return

  await withSession(
    targetOf(reachedAs(cluster, running), state.place),
    options,
    async (session) => {
      if (session.connections) {
        await waitForChecks(await observing(session), { deadlineMs: repairedWithinMs })
      }
    },
  )
}
