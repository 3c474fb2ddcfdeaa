import { readNode, uncordon } from '../../drain/cordon.js'
import type { DrainOptions, DrainResult } from '../../drain/drain.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { drainOnRequest } from '../../steps/drain.js'
import { unfence, waitForFencedMachine } from '../../steps/fence.js'
import type { StepStatus } from '../../steps/step.js'
import { findMaintenanceTarget } from '../access/find-target.js'
import type { ChangeContext } from '../change/context.js'
import { placeDnsAfterUncordon } from '../change/dns-placement.js'
import { createSingleStepCommand } from '../change/listed-steps.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions } from '../options.js'

export interface DrainRequest
  extends ChangeOptions,
    Pick<DrainOptions, 'standalone' | 'withinMs'> {}

/**
 * Evicts the pods of a machine and prevents new ones until `uncordonMachine`. Throws
 * unknown-machine, the refusals of the guards and the errors of `movePods`.
 */
export const drainMachine = async (
  file: string | undefined,
  name: string,
  options: DrainRequest,
): Promise<DrainResult> => {
  const target = await findMaintenanceTarget(file, options.emit, [name])
  getMachineByName(target.cluster.machines, name)

  let drainResult: DrainResult | undefined
  const work = drainOnRequest(options, (result) => {
    drainResult = result
  })
  const observe = async ({ session }: ChangeContext): Promise<StepStatus> =>
    work.observe((await session()).ctx, name)

  const step = {
    id: `drain/machine/${name}`,
    title: 'its pods are moved to other machines',
    machine: name,
    risk: 'restart',
    observe,
  } as const

  const run = async ({ session }: ChangeContext): Promise<DrainResult> => {
    const { ctx } = await session()
    await readNode(ctx, name)

    await work.run(ctx, name)
    return drainResult as DrainResult
  }

  const command = createSingleStepCommand(step, {
    verb: 'machine drain',
    intent: { kind: 'maintenance', machines: [name] },
    checkPreconditions: async ({ session }) => readNode((await session()).ctx, name),
    run,
    getOutcome: ({ evicted }) => ({ changed: evicted.length }),
  })

  return runChange(command, target, options)
}

/**
 * Allows new pods on a machine again, also after a fence. Returns false if they were already
 * allowed.
 */
export const uncordonMachine = async (
  file: string | undefined,
  name: string,
  options: ChangeOptions,
): Promise<boolean> => {
  const target = await findMaintenanceTarget(file, options.emit, [name])
  getMachineByName(target.cluster.machines, name)

  const run = async ({ session }: ChangeContext): Promise<boolean> => {
    const { ctx } = await session()
    const wasFenced = await unfence(ctx, name)
    const wasCordoned = await uncordon(ctx, name)

    const changed = wasFenced || wasCordoned
    if (changed) await placeDnsAfterUncordon(await session(), name)
    return changed
  }

  const step = { id: `nodes/uncordon/${name}`, title: 'node accepts new pods', machine: name }
  const command = createSingleStepCommand(step, {
    verb: 'machine uncordon',
    intent: { kind: 'operation', machines: [name] },
    checkPreconditions: async ({ session }) => waitForFencedMachine((await session()).ctx, name),
    run,
    getOutcome: (changed) => ({ changed: Number(changed) }),
  })

  return runChange(command, target, options)
}
