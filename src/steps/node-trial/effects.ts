import { reasonOf } from '../../base/reason.js'
import { until } from '../../base/until.js'
import { askApiServer } from '../../drain/access.js'
import { pick } from '../../machine/ssh-fleet.js'
import { observeStartup } from '../../observe/startup.js'
import type { StepContext } from '../context.js'
import { applicationsOn, harmedApplications } from './applications.js'
import { type Failures, newPod, podStart } from './new-pod.js'

/** Returns what is worse on a node than when the function was created, in words. */
export type Comparison = () => Promise<string[]>

/** Much longer after the change, so that a slow node is not taken for a broken one. */
const [beforeMs, afterMs] = [20_000, 90_000]
/** Applications can need minutes to start on another node. */
const applicationsMs = 180_000

/** Looks until nothing is found or the time is over, and returns the last findings. */
const lasting = <Finding>({ signal }: StepContext, withinMs: number, look: () => Promise<Finding[]>): Promise<Finding[]> => {
  let found: Finding[] = []
  const attempt = async (): Promise<Finding[] | undefined> => {
    found = await look()
    return found.length === 0 ? found : undefined
  }
  return until({ everyMs: 400, withinMs, signal }, attempt, () => found)
}

const untested = ({ emit }: StepContext, machine: string, what: string, reason: string | undefined): Comparison => {
  emit({ type: 'note', level: 'warning', text: `the effect of its new configuration on ${what} is not tested: ${reason}`, machine })
  return async () => []
}

/** Would the machine survive its next restart? */
export const watchStartup = async (ctx: StepContext, machine: string): Promise<Comparison> => {
  const { cluster, fleet } = ctx
  const look = (): ReturnType<typeof observeStartup> =>
    observeStartup(fleet.machine(machine), cluster, pick(cluster.machines, machine), { deadlineMs: 30_000 })
  const { boot: before, error } = await look()
  if (!before) return untested(ctx, machine, 'a reboot', error)
  return async () => {
    const { boot, error } = await look()
    return boot?.filter((finding) => !before.includes(finding)) ?? untested(ctx, machine, 'a reboot', error)()
  }
}

/** Does a new pod start there, resolve names and reach Services? */
export const watchNewPods = async (ctx: StepContext, machine: string): Promise<Comparison> => {
  const tryPod = async (withinMs: number, known: Failures): Promise<Failures> => {
    const pod = newPod(ctx, machine)
    return new Map(await lasting(ctx, withinMs, async () => [...(await pod.look())].filter(([key]) => !known.has(key))).finally(pod.remove))
  }
  const before = await tryPod(beforeMs, new Map())
  if (before.has(podStart)) return untested(ctx, machine, 'new pods', `even before the change, ${before.get(podStart)}`)
  return async () => [...(await tryPod(afterMs, before)).values()]
}

/** Are its applications ready again? */
export const watchApplications = async (ctx: StepContext, machine: string): Promise<Comparison> => {
  const before = await askApiServer(ctx, (client) => applicationsOn(client, machine))
  const look = (): Promise<string[]> =>
    askApiServer(
      ctx,
      (client) => harmedApplications(client, machine, before),
      (error) => [`the API does not answer: ${reasonOf(error)}`],
    )
  return () => lasting(ctx, applicationsMs, look)
}
