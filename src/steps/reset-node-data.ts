// The part of `machine replace` for a containerd or kubelet that does not start with its data.
// steps/etcd.ts does the same for an etcd member.

import { prepareToStopMember } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import type { StepContext } from './context.js'
import { type ComponentCause, findComponentCauses, summariseCause } from './diagnosis/causes.js'
import { collectEvidence } from './diagnosis/evidence.js'
import type { StepWork } from './step.js'

const kubeletCheckpoint = /^\/var\/lib\/kubelet\/\w+_state$/

const findDamagedData = async (
  ctx: StepContext,
  machine: string,
): Promise<ComponentCause | undefined> => {
  if (!ctx.dataLost?.has(machine) || !(await ctx.facts(machine)).reachable) return undefined

  const causes = findComponentCauses(await collectEvidence(ctx, machine))
  return causes.find(
    ({ component, repair }) => repair.kind === 'replace-data' && component.name !== 'etcd',
  )
}

const setDataAside = async (
  ctx: StepContext,
  { machine, component, line }: ComponentCause,
): Promise<void> => {
  // etcd's container stops with all others.
  if (component.name === 'containerd') await prepareToStopMember(ctx, machine)

  const namedCheckpoints = line?.paths.filter((path) => kubeletCheckpoint.test(path)) ?? []
  const script = guestScript(
    'steps/reset-node-data.sh',
    {
      component: component.name,
      checkpoints: namedCheckpoints.join(' ') || '/var/lib/kubelet/*_state',
    },
    'faults/functions.sh',
    'leave/containers.sh',
  )

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: 180_000 })
    .finally(() => ctx.invalidateCache(machine))

  const text = `the damaged data of ${component.name} is now in ${stdout.trim()}`
  ctx.emit({ type: 'note', level: 'warning', text, machine })
}

/** Wraps the upload of the bundle, which gives an empty containerd its images again. */
export const withNodeDataReset = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await upload.observe(ctx, machine)
    const cause = status.state === 'blocked' ? undefined : await findDamagedData(ctx, machine)
    if (!cause) return status

    const effect = cause.component.name === 'containerd' ? ', and all pods of the node restart' : ''
    return { state: 'todo', reason: `${summariseCause(cause)}. It is set aside${effect}` }
  },
  run: async (ctx, machine) => {
    const cause = await findDamagedData(ctx, machine)
    if (!cause) return upload.run(ctx, machine)

    try {
      await setDataAside(ctx, cause)
      if ((await upload.observe(ctx, machine)).state !== 'done') await upload.run(ctx, machine)
    } finally {
      // The next steps would replace an etcd member that does not start.
      const options = { timeoutMs: 60_000, allowFailure: true }
      await ctx.fleet.machine(machine).sh('systemctl start kubelet.service', options)
      ctx.invalidateCache(machine)
    }
  },
})
