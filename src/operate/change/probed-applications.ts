import {
  applicationReadyTimeoutMs,
  startApplications,
} from '../../drill/probes/application/applications.js'
import type { ProbeOptions } from '../options.js'
import type { ChangeContext } from './context.js'
import { toMeasuredCluster } from './measured-cluster.js'

/**
 * Checks the applications of `--probe` as a measurement does at its start, but creates nothing in
 * the cluster. Throws probe-invalid and probe-not-answering.
 */
export const requireProbedApplications = async (
  { target, session, options }: ChangeContext,
  { probes = [] }: ProbeOptions,
): Promise<void> => {
  if (probes.length === 0) return

  const cluster = await toMeasuredCluster(await session(), target.provider, probes)
  const applications = await startApplications(cluster, cluster.probes ?? [])
  try {
    await applications.requireReady('before the change', applicationReadyTimeoutMs, options.signal)
  } finally {
    applications.stop()
  }
}
