import { listRequiredChecks } from '../../check/claims.js'
import type { CheckResult } from '../../model/check.js'
import type { Excused } from '../../model/excused.js'
import { type Baseline, failuresOf, impairedOf, isOnlyWorker } from './baseline.js'
import { functions, lostWithout } from './functions.js'

const byCheck = (
  failures: readonly CheckResult[],
  except: readonly string[] = [],
): Excused['claims'] =>
  Object.fromEntries(
    failures.map(({ id, machines = [] }) => [
      id,
      machines.filter((machine) => !except.includes(machine)),
    ]),
  )

/** Everything that failed at the baseline. */
export const failedBefore = (baseline: Baseline): Excused => ({
  workers: baseline.absent,
  claims: byCheck(failuresOf(baseline)),
})

/** A change that applies the file repairs what it can, so it waits for that. */
const forApply = (baseline: Baseline): Excused => {
  const { cluster, absent } = baseline
  const ofUser = listRequiredChecks(cluster).flatMap((check) =>
    check.userRepairs(cluster) ? [check.id] : [],
  )

  return {
    workers: absent,
    claims: byCheck(failuresOf(baseline).filter(({ id }) => ofUser.includes(id))),
  }
}

/**
 * Maintenance repairs only the machines that it changes. What the cluster needs in order to do
 * without one of them is never excused.
 */
const forMaintenance = (baseline: Baseline): Excused => {
  const { cluster, intent, owners, absent, emptied = [] } = baseline
  const named = intent.stops ?? intent.machines ?? cluster.machines.map(({ name }) => name)

  // Kubernetes reports a node whose kubelet has stopped only after some time.
  const idle = cluster.machines.filter(
    (machine) => isOnlyWorker(machine) && owners.get(machine.name)?.kubeletRuns === false,
  )
  const impaired = impairedOf(baseline, [
    'nodes/ready',
    ...functions.flatMap(({ claims }) => claims),
  ])
  const down = [...impaired, ...idle.map(({ name }) => name), ...emptied]
  const repaired = intent.repairs
    ? down.filter((name) => !absent.includes(name)).filter((name) => named.includes(name))
    : []

  const needed = (intent.repairs ? named : [])
    .flatMap((name) => lostWithout(baseline, name))
    .flatMap(({ claims }) => claims)

  const isExcused = ({ id, machines = [] }: CheckResult): boolean =>
    !needed.includes(id) &&
    (repaired.length === 0 || machines.some((machine) => !repaired.includes(machine)))

  const workers = cluster.machines.filter(
    (machine) =>
      isOnlyWorker(machine) && down.includes(machine.name) && !repaired.includes(machine.name),
  )

  return {
    workers: [...new Set([...absent, ...workers.map(({ name }) => name)])],
    claims: byCheck(failuresOf(baseline).filter(isExcused), repaired),
  }
}

/** No worse than before: the failures of the baseline that the gates of a change accept. */
export const excusesOf = (baseline: Baseline): Excused =>
  (baseline.intent.kind === 'maintenance' ? forMaintenance : forApply)(baseline)
