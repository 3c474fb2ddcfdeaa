import type { Interval } from '../../../drill/probes/samples.js'
import { isUnfinished } from '../../../features/takeover/operate/record.js'
import { type MachineSpec, sameMachine } from '../../../model/cluster.js'
import type { ClientFigures } from '../../../model/event.js'
import type { Target } from '../../access/place.js'
import type { Session } from '../../access/session.js'
import type { Context } from '../../change/context.js'
import { whileMeasuringIfServing } from '../../change/measured-change.js'
import type { ApplyOptions } from '../../options.js'
import { readApplied } from '../../state/applied.js'
import { asClientsKnow } from '../machines/pinned-clients.js'
import type { Built } from '../plan/build.js'
import type { BuildOptions } from '../plan/round.js'

export interface MeasuredRound {
  result: Built
  /** The outage for each kind of client. Absent if it was not measured. */
  clients?: ClientFigures[]
}

/** Machines that this change adds, or rebuilds after they lost their data. */
const findJoiningMachines = async (
  target: Target,
  rebuilt: readonly string[],
): Promise<MachineSpec[]> => {
  const applied = await readApplied(target.state)
  const existing = applied?.cluster.machines ?? []

  return target.cluster.machines.filter((machine) => {
    const isNew = !existing.some((other) => sameMachine(other, machine))
    return isNew || rebuilt.includes(machine.name)
  })
}

const toEndlessInterval = ({ name }: MachineSpec): Interval => ({
  label: name,
  fromMs: Number.NEGATIVE_INFINITY,
  toMs: Number.POSITIVE_INFINITY,
})

/** Runs `work`. If the command asks for it, measures meanwhile how long client requests fail. */
export const measureRound = async (
  { target, options, baseline }: Pick<Context<ApplyOptions>, 'target' | 'options' | 'baseline'>,
  session: Session,
  { measure, dataLost = [] }: BuildOptions,
  work: () => Promise<Built>,
): Promise<MeasuredRound> => {
  // A cluster that was never in service has no clients.
  const isMeasured = measure === true && (await session.ctx.inService())
  if (!isMeasured) return { result: await work() }

  const cluster = asClientsKnow(baseline.files[0], session.cluster, isUnfinished(baseline.takeover))

  // Requests from the pods of a joining machine do not count, because these are still starting.
  const joiningMachines = await findJoiningMachines(target, dataLost)

  return whileMeasuringIfServing({ ...session, cluster }, target.provider, work, {
    away: joiningMachines.map(toEndlessInterval),
    probes: options.probes,
  })
}
