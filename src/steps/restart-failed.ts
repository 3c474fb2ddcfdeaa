// Makes the steps that start components also start those that have failed although their files are
// in place.

import { guestScript } from '../machine/guest-script.js'
import type { MachineFacts } from '../model/observed.js'
import { affectsCheck } from '../observe/components/catalog.js'
import type { ComponentFacts, MachineComponents } from '../observe/components/facts.js'
import { findComponentFailure, isLastingFailure } from '../observe/components/failures.js'
import type { StepContext } from './context.js'
import { kubeletStartupSeconds } from './diagnosis/causes.js'
import { readComponents } from './diagnosis/evidence.js'
import type { StepWork } from './step.js'

/** A longer pause between two starts can grow to five minutes. */
const shortBackOffSeconds = 15

/** The components that are down, and would not be back soon by themselves. */
export const listComponentsToRestart = ({ components }: MachineComponents): ComponentFacts[] => {
  const kubelet = components.find(({ name }) => name === 'kubelet')
  const kubeletAgeSeconds = kubelet?.process?.ageSeconds ?? 0

  return components.filter((component) => {
    const [lastExit] = component.exits
    if (isLastingFailure(component)) return true
    if (!findComponentFailure(component) || kubeletAgeSeconds < kubeletStartupSeconds) return false

    return !lastExit || lastExit.ageSeconds > shortBackOffSeconds
  })
}

/** One command observes a step several times. A failure may be over by then, so none is cached. */
const healthyMachines = new WeakSet<MachineFacts>()

const findFailed = async (
  ctx: StepContext,
  machine: string,
  isBalancerStep: boolean,
): Promise<ComponentFacts[]> => {
  const facts = await ctx.facts(machine)
  if (!facts.reachable || healthyMachines.has(facts) || !(await ctx.inService())) return []

  const failed = listComponentsToRestart(await readComponents(ctx, machine))
  if (failed.length === 0) healthyMachines.add(facts)

  return failed.filter(
    (component) => affectsCheck(component, 'balancer/running') === isBalancerStep,
  )
}

/**
 * Wraps a step that starts a machine's load balancer, or else its other components. It is also
 * pending if one of them has failed, and first removes what would keep that from starting.
 */
export const withRestartOfFailed = (
  start: StepWork,
  { isBalancerStep = false } = {},
): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await start.observe(ctx, machine)
    if (status.state !== 'done') return status

    // The balancer's step knows which of its units are meant to be stopped during a change.
    const failed = (await findFailed(ctx, machine, isBalancerStep)).find(
      ({ process }) => !isBalancerStep || process,
    )
    if (!failed) return status

    // A control plane on which only a controller is down still serves, so it waits for its turn.
    const isController = failed.affects.every((check) => check.startsWith('leases/'))
    const reason = `${failed.name} ${findComponentFailure(failed)}`
    return { ...status, state: 'todo', reason, interrupts: isController ? ['kubelet'] : [] }
  },
  run: async (ctx, machine) => {
    const failed = await findFailed(ctx, machine, isBalancerStep)
    if (failed.length === 0) return start.run(ctx, machine)

    const script = guestScript('steps/unblock.sh', {
      units: failed.flatMap(({ unit }) => unit ?? []).join(' '),
      useless: failed
        .filter(({ startupError }) => startupError)
        .map(({ unit }) => unit)
        .join(' '),
      frozen: failed.flatMap(({ process }) => (process?.isFrozen ? process.pid : [])).join(' '),
    })
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })

    await start.run(ctx, machine).finally(() => ctx.invalidateCache(machine))
  },
})
