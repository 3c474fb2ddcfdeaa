// Decides when a rollout smoke-tests each changed node before the next one, and wraps the affected
// phases with those tests (steps/smoke-test/).

import { isDeepStrictEqual } from 'node:util'
import { getPodNetworkMode } from '../../../features/pod-network/model.js'
import { keepsComponents } from '../../../features/takeover/model.js'
import type { Cluster } from '../../../model/cluster.js'
import { listClusterDnsSettings } from '../../../render/cluster-dns.js'
import {
  withApplicationBaseline,
  withApplicationTest,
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
import { changesBinaries, listNetworkChanges } from '../versions/network-change.js'

type Wrapper = (work: StepWork) => StepWork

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

/** While the network changes, a new pod works only when the whole change has ended. */
const changesNetwork = async ({ cluster, state }: Session): Promise<boolean> =>
  (await readPossibleSpecs(state)).some((spec) => listNetworkChanges(spec, cluster).length > 0)

const hasTestableNodes = async ({ ctx }: Session): Promise<boolean> =>
  !ctx.adopted?.machines.size && ctx.inService()

/**
 * In a cluster in service, each node has to pass a smoke test with its new settings before the next
 * one gets them.
 */
export const smokeTestNewSettings = async (session: Session): Promise<Contribution> => {
  const shouldTest =
    (await isUnchanged(session, getBinarySettings)) &&
    !(await changesNetwork(session)) &&
    (await hasTestableNodes(session))
  const changesDns = !(await isUnchanged(session, listClusterDnsSettings))

  return {
    around: Object.fromEntries(
      Object.entries(configSmokeTestPaths).map(([phase, path]) => [
        phase,
        (work: StepWork) =>
          shouldTest
            ? withConfigSmokeTest(work, path, { changesDns })
            : withoutSmokeTest(work, path),
      ]),
    ),
  }
}

/**
 * For an upgrade that also changes the network, which only a repair or a resumed change does. A
 * change of the pod network is possible only without applications.
 */
const waitForDrainedApplications = async (session: Session): Promise<Contribution> => {
  const { cluster, state } = session
  const recordedSpecs = await readPossibleSpecs(state)
  if (!recordedSpecs.some((spec) => changesBinaries(spec, cluster))) return {}
  if (!(await isUnchanged(session, (spec) => [getPodNetworkMode(spec)]))) return {}

  return {
    around: { 'nodes/drain': withApplicationBaseline, 'nodes/uncordon': withApplicationTest },
  }
}

/**
 * Each node has to pass a smoke test with its new binaries before the next one gets them. A restore
 * or a recovery skips this: it has no next node to protect, and must not stop halfway. A machine
 * that is rebuilt has failed before, so only its drained applications are tested.
 */
export const smokeTestNewBinaries = async (
  session: Session,
  { restore, addons, dataLost = [], absent: unreachableMachines }: BuildOptions,
): Promise<Contribution> => {
  const isRecovery = addons === 'none' && dataLost.length > 0
  if (restore || isRecovery || unreachableMachines?.length) return {}
  if (!(await hasTestableNodes(session))) return {}
  if (await changesNetwork(session)) return waitForDrainedApplications(session)

  const unlessRebuilt =
    (wrap: Wrapper, wrapRebuilt: Wrapper = (work) => work) =>
    (work: StepWork): StepWork => {
      const [testedWork, rebuiltWork] = [wrap(work), wrapRebuilt(work)]
      const select = (machine: string): StepWork =>
        dataLost.includes(machine) ? rebuiltWork : testedWork

      return {
        observe: (ctx, machine) => select(machine).observe(ctx, machine),
        run: (ctx, machine) => select(machine).run(ctx, machine),
      }
    }

  return {
    around: {
      'nodes/drain': unlessRebuilt(withSmokeTestBaseline, withApplicationBaseline),
      'machines/install': unlessRebuilt(withSmokeTestBaseline),
      'control-plane/start': unlessRebuilt(withNonWorkerSmokeTest),
      'nodes/uncordon': unlessRebuilt(withWorkerSmokeTest, withApplicationTest),
    },
  }
}
