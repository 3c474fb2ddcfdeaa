// `quorate machine fence` declares a machine dead, so that its pods and volumes can move to other
// nodes. The machine must be powered off.

import type { ReleasedWorkloads } from '../../drain/fence.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { fence, requireFenceable } from '../../steps/fence.js'
import { findMaintenanceTarget } from '../access/find-target.js'
import type { ChangeContext } from '../change/context.js'
import { createSingleStepCommand } from '../change/listed-steps.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions } from '../options.js'

/**
 * Whether quorate can turn the machine off itself. Otherwise the operator has to confirm that it is
 * off. Throws unknown-machine.
 */
export const canPowerOff = async (file: string | undefined, name: string): Promise<boolean> => {
  const { cluster, provider, fleet } = await findMaintenanceTarget(file, () => {}, [name])
  await fleet.close()
  getMachineByName(cluster.machines, name)
  return provider.power !== undefined
}

/**
 * Releases the pods and volumes of a dead machine. For a host, `typedName` must be the name of the
 * cluster. Throws unknown-machine, name-not-confirmed and the errors of `fence`.
 */
export const fenceMachine = async (
  file: string | undefined,
  name: string,
  typedName: string | undefined,
  options: ChangeOptions,
): Promise<ReleasedWorkloads> => {
  const target = await findMaintenanceTarget(file, options.emit, [name])
  const { cluster, provider } = target
  getMachineByName(cluster.machines, name)

  const checksTypedName = !provider.power || typedName !== undefined
  const intent = {
    kind: 'operation',
    machines: [name],
    ...(checksTypedName ? { confirmation: { typed: typedName } } : {}),
  } as const

  const run = async ({ session }: ChangeContext): Promise<ReleasedWorkloads> =>
    fence((await session()).ctx, name, provider.power)

  const title = `${provider.power ? 'is powered off, and ' : ''}its pods and volumes are released`
  const step = { id: `fence/machine/${name}`, title, machine: name, risk: 'destructive' } as const

  // The machine is meant to be off afterwards, so the checks are not compared with the baseline.
  const command = createSingleStepCommand(step, {
    verb: 'machine fence',
    intent,
    checkPreconditions: async ({ session }) =>
      requireFenceable((await session()).ctx, name, provider.power),
    run,
    getOutcome: () => ({ changed: 1, checks: [] }),
  })

  return runChange(command, target, options)
}
