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
 * Reverts the faults that a killed drill left on the machines, and waits until the cluster has
 * recovered. Call it before a change, while holding the cluster lock. Otherwise the change could
 * interrupt a second machine, or a fault's timer could repair a machine in the middle of its
 * change.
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

  const results = await undoOpenFaults({
    cluster: { ...cluster, machines },
    fleet,
    ...provider.faultAccess,
  })

  // The id '?' stands for a machine that did not respond, which the change itself reports.
  const faults = results.filter(({ id }) => id !== '?')
  for (const { machine, what: description, ok } of faults) {
    options.emit({
      type: 'note',
      level: 'warning',
      text: `left by a drill, ${ok ? 'reverted' : 'not reverted'}: ${machine}: ${description}`,
    })
  }

  if (!faults.some(({ ok }) => ok)) return

  const runningTarget = targetOf(reachedAs(cluster, running), state.providerName)
  await withSession(runningTarget, options, async (session) => {
    if (!session.connections) return
    await waitForChecks(await observing(session), { deadlineMs: repairedWithinMs })
  })
}
