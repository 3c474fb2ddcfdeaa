// Decides when a rollout smoke-tests each changed node before the next one, and wraps the affected
// phases with those tests (steps/smoke-test/).

import { isDeepStrictEqual } from 'node:util'
import { getPodNetworkMode } from '../../../features/pod-network/model.js'
import { keepsComponents } from '../../../features/takeover/model.js'
import type { Cluster } from '../../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import {
  withNonWorkerSmokeTest,
  withSmokeTestBaseline,
  withWorkerSmokeTest,
} from '../../../steps/smoke-test/binaries.js'
import { withConfigSmokeTest, withoutSmokeTest } from '../../../steps/smoke-test/configuration.js'
import { configSmokeTestPaths } from '../../../steps/smoke-test/record.js'
import type { StepWork } from '../../../steps/step.js'
import type { Session } from '../../access/session.js'
import type { Contribution } from '../../change/contribution.js'
import { readPossibleSpecs } from '../../state/applied.js'
import type { BuildOptions } from '../plan/round.js'

/**
 * If one of these changes, a new pod works only when the whole change has ended, so smoke tests are
 * skipped.
 */
const getNetworkSettings = (cluster: Cluster): unknown[] => [
  cluster.balancer,
  cluster.endpoint.address,
  cluster.endpoint.port,
  cluster.network.plugin.kind,
  getPodNetworkMode(cluster),
  hasCoredns(cluster),
  hasKubeProxy(cluster),
]

/**
 * If one of these changes, the previous configuration of a node may not work any more. So the
 * configuration test, which rolls back to it, is skipped.
 */
const getBinarySettings = (cluster: Cluster): unknown[] => [
  cluster.kubernetesVersion,
  keepsComponents(cluster),
]

const isUnchanged = async (
  { cluster, state }: Session,
  getSettings: (cluster: Cluster) => unknown[],
): Promise<boolean> => {
  const recordedSpecs = await readPossibleSpecs(state)
  return recordedSpecs.every((spec) => isDeepStrictEqual(getSettings(spec), getSettings(cluster)))
}

const canRunSmokeTests = async (session: Session): Promise<boolean> => {
  if (!(await isUnchanged(session, getNetworkSettings))) return false
  if (session.ctx.adopted?.machines.size) return false
  return session.ctx.inService()
}

/**
 * In a cluster in service, each node has to pass a smoke test with its new settings before the next
 * one gets them.
 */
export const smokeTestNewSettings = async (session: Session): Promise<Contribution> => {
  const shouldTest =
    (await isUnchanged(session, getBinarySettings)) && (await canRunSmokeTests(session))
  const wrap = shouldTest ? withConfigSmokeTest : withoutSmokeTest

  return {
    around: Object.fromEntries(
      Object.entries(configSmokeTestPaths).map(([phase, path]) => [
        phase,
        (work: StepWork) => wrap(work, path),
      ]),
    ),
  }
}

/**
 * Each node has to pass a smoke test with its new binaries before the next one gets them. A restore
 * or a recovery skips this: it has no next node to protect, and must not stop halfway.
 */
export const smokeTestNewBinaries = async (
  session: Session,
  { restore, dataLost, absent: unreachableMachines }: BuildOptions,
): Promise<Contribution> => {
  if (restore || dataLost?.length || unreachableMachines?.length) return {}
  if (!(await canRunSmokeTests(session))) return {}

  return {
    around: {
      'nodes/drain': withSmokeTestBaseline,
      'machines/install': withSmokeTestBaseline,
      'control-plane/start': withNonWorkerSmokeTest,
      'nodes/uncordon': withWorkerSmokeTest,
    },
  }
}
