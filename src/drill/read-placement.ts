import { discardError } from '../base/trace.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { readClusterObjects } from '../impact/read.js'
import type { Cluster } from '../model/cluster.js'
import { ProblemError } from '../model/problem.js'
import type { Placement } from './plan-replica-losses.js'
import { locateProbe } from './probes/application/locate.js'
import type { Probe } from './probes/application/probe.js'
import { observeApplication } from './probes/application/replicas.js'

/**
 * Reads where the probed applications run, for the preview of a drill. Undefined without probes, and
 * if the API fails: the checks before the drill explain that better. Throws probe-invalid.
 */
export const readPlacement = async (
  client: KubernetesClient,
  cluster: Cluster,
  probes: readonly Probe[],
  signal: AbortSignal,
): Promise<Placement | undefined> => {
  if (probes.length === 0) return undefined

  try {
    const applications = await Promise.all(
      probes.map(async (probe) =>
        observeApplication(client, cluster, await locateProbe(client, cluster, probe)),
      ),
    )
    const { objects } = await readClusterObjects(client, { signal })

    return { applications, objects }
  } catch (error) {
    if (error instanceof ProblemError || signal.aborted) throw error
    return discardError(error)
  }
}
