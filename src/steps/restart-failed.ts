// Makes the steps that start components also start those that have failed although their files are
// in place.

import { guestScript } from '../machine/guest-script.js'
import type { MachineFacts } from '../model/observed.js'
import { affectsCheck } from '../observe/components/catalog.js'
import type { ComponentFacts, MachineComponents } from '../observe/components/facts.js'
import { findComponentFailure, isLastingFailure } from '../observe/components/failures.js'
import type { StepContext } from './context.js'
import { readComponents } from './diagnosis/evidence.js'
import type { StepWork } from './step.js'

/** A kubelet that is younger may still be starting its static pods, as after a boot. */
const kubeletStartupSeconds = 30

/** From its third start on, the kubelet pauses longer than this, and up to five minutes. */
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

/** One command observes a step several times. The entry lives as long as the machine's facts. */
const cache = new WeakMap<MachineFacts, Promise<MachineComponents>>()

const findFailed = async (
  ctx: StepContext,
  machine: string,
  isBalancerStep: boolean,
): Promise<ComponentFacts[]> => {
  const facts = await ctx.facts(machine)
  if (!facts.reachable || !(await ctx.inService())) return []

  const components = cache.get(facts) ?? readComponents(ctx, machine)
  cache.set(facts, components)

  return listComponentsToRestart(await components).filter(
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

    return { ...status, state: 'todo', reason: `${failed.name} ${findComponentFailure(failed)}` }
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
