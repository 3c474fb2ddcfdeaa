import { sha256 } from '../base/sha256.js'
import { parseVersion } from '../config/versions.js'
import { queryApiServer } from '../drain/access.js'
import { cordonReasons } from '../drain/assess.js'
import { type Node, nodePath, uncordon } from '../drain/cordon.js'
import type { Drained, DrainOptions } from '../drain/drain.js'
import { isFenced } from '../drain/fence.js'
import { endTurn } from '../drain/turn.js'
import { requireOtherZonesInUse } from '../drain/zones.js'
import { pick } from '../machine/ssh-fleet.js'
import type { StepContext } from './context.js'
import { unfence } from './fence.js'
import { movePods, withLosses } from './move-pods.js'
import { adoptedStamp, stampPath } from './stamp.js'
import type { StepWork } from './step.js'

/**
 * Exists from the start of a drain until the node takes pods again, so that a killed run uncordons
 * it later.
 */
export const drainedStamp = stampPath('drained')
const stampContent = 'upgrade\n'

export const markDrained = async (ctx: StepContext, machine: string): Promise<void> => {
  await ctx.fleet
    .machine(machine)
    .write([{ path: drainedStamp, content: stampContent, mode: 0o600 }])
  ctx.learn(machine, { files: { [drainedStamp]: sha256(stampContent) } })
}

/**
 * Kubernetes does not support another minor version of kubelet under running pods. A patch release
 * leaves them alone. An adopted node is also drained before it gets quorate's containerd and
 * kubelet.
 */
export const drainForUpgrade: StepWork = {
  observe: async (ctx, machine) => {
    const { versions, units, files } = await ctx.facts(machine)
    const [was, will] = [versions.kubelet, ctx.bundleVersions.kubelet]
    const isOwners =
      !was && files[adoptedStamp] !== undefined && !pick(ctx.cluster.machines, machine).keep
    if (
      !(was || isOwners) ||
      !will ||
      units['kubelet.service'] !== 'active' ||
      !(await ctx.inService())
    ) {
      return { state: 'done' }
    }

    if (was && parseVersion(was).minor === parseVersion(will).minor) return { state: 'done' }

    const begun = files[drainedStamp] === undefined ? '' : '; begun before'
    const reason = `${was ? `kubelet ${was} becomes ${will}` : 'containerd and kubelet are replaced'}${begun}`
    return withLosses(
      ctx,
      machine,
      { how: 'upgrade' },
      { state: 'todo', reason, interrupts: ['kubelet'] },
    )
  },
  run: async (ctx, machine) => {
    await markDrained(ctx, machine)
    await movePods(ctx, machine, `nodes/drain/${machine}`, { how: 'upgrade' })
  },
}

/** Without an API server, the step that starts one comes first. */
const findsFenced = async (ctx: StepContext, machine: string): Promise<boolean> => {
  if (!(await ctx.inService()) || !(await ctx.api(2000))) return false
  const node = await queryApiServer(ctx, (client) => client.find<Node>(nodePath(machine)))
  return node !== undefined && isFenced(node)
}

/** Opens a node again after an upgrade, and after a fence. */
export const uncordonAfterUpgrade: StepWork = {
  observe: async (ctx, machine) => {
    if ((await ctx.facts(machine)).files[drainedStamp] !== undefined) {
      return { state: 'todo', reason: 'cordoned for an upgrade' }
    }

    return (await findsFenced(ctx, machine))
      ? { state: 'todo', reason: 'fenced' }
      : { state: 'done' }
  },
  run: async (ctx, machine) => {
    await unfence(ctx, machine)
    await uncordon(ctx, machine, cordonReasons.upgrade).finally(() => endTurn(ctx, machine))
    await ctx.fleet.machine(machine).sh(`rm -f ${drainedStamp}`)
    ctx.forget(machine)
  },
}

/**
 * The work of `quorate machine drain`. `onDrained` receives the result. Throws other-zone-drained
 * and the errors of `drainNode`.
 */
export const drainOnRequest = (
  request: Pick<DrainOptions, 'standalone' | 'withinMs'>,
  onDrained: (drained: Drained) => void,
): StepWork => {
  const { standalone = 'refuse', withinMs } = request
  const options: DrainOptions = {
    how: 'drain',
    standalone,
    ...(withinMs === undefined ? {} : { withinMs }),
  }

  return {
    observe: async (ctx, machine) => {
      await requireOtherZonesInUse(ctx, machine)
      return withLosses(ctx, machine, options, {
        state: 'todo',
        reason: 'requested',
        interrupts: ['pods'],
      })
    },
    run: async (ctx, machine) =>
      onDrained(await movePods(ctx, machine, `drain/machine/${machine}`, options)),
  }
}
