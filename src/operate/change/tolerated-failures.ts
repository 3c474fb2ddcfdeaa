// Decides which existing failures a change tolerates. It must leave the cluster no worse than its
// baseline (the health before the change), but does not have to repair everything. Without this,
// the health gates between batches of machines would wait for unrelated failures.

import { leaseChecks } from '../../check/leases.js'
import { listRequiredChecks } from '../../check/registry.js'
import type { CheckResult } from '../../model/check.js'
import { controlPlanes } from '../../model/cluster.js'
import type { ToleratedFailures } from '../../model/tolerated-failures.js'
import {
  type Baseline,
  isEtcdFull,
  isWorkerOnly,
  listFailedChecks,
  listImpairedMachines,
} from './baseline.js'
import { clusterFunctions, findFunctionsLostWithout } from './cluster-functions.js'

const groupMachinesByCheck = (
  failures: readonly CheckResult[],
  excludedMachines: readonly string[] = [],
): ToleratedFailures['failedChecks'] =>
  Object.fromEntries(
    failures.map(({ id, machines = [] }) => [
      id,
      machines.filter((machine) => !excludedMachines.includes(machine)),
    ]),
  )

/**
 * Tolerates an expired lease whoever held it last. A result names the component instead if the
 * machines were not observed. While etcd rejects writes, the leases that are still valid expire.
 */
const withExpiredLeases = (
  baseline: Baseline,
  failedChecks: ToleratedFailures['failedChecks'],
): ToleratedFailures['failedChecks'] => {
  const machines = controlPlanes(baseline.cluster).map(({ name }) => name)
  const holders = [...machines, 'kube-controller-manager', 'kube-scheduler']
  const expired = leaseChecks.filter(({ id }) => id in failedChecks || isEtcdFull(baseline))

  return { ...failedChecks, ...Object.fromEntries(expired.map(({ id }) => [id, holders])) }
}

/** Everything that failed at the baseline. */
export const getBaselineFailures = (baseline: Baseline): ToleratedFailures => ({
  workers: baseline.absent,
  failedChecks: withExpiredLeases(baseline, groupMachinesByCheck(listFailedChecks(baseline))),
})

/**
 * Applying the file repairs what it can, so it tolerates only failures that the user must repair.
 */
const findToleratedByApply = (baseline: Baseline): ToleratedFailures => {
  const { cluster, absent: unreachableWorkers } = baseline
  const userRepairedIds = listRequiredChecks(cluster)
    .filter((check) => check.needsManualRepair(cluster))
    .map(({ id }) => id)
  const failures = listFailedChecks(baseline).filter(({ id }) => userRepairedIds.includes(id))

  return { workers: unreachableWorkers, failedChecks: groupMachinesByCheck(failures) }
}

/** Lists the machines that are unreachable or drained, or on which a core component fails. */
const listUnhealthyMachines = (baseline: Baseline): string[] => {
  const { cluster, owners: machineReports, drainedNodes = [] } = baseline
  const checkIds = [
    'nodes/ready',
    ...clusterFunctions.flatMap((clusterFunction) => clusterFunction.checkIds),
  ]

  // Kubernetes takes some time to report a node whose kubelet has stopped, so also use the kubelet
  // state that each machine reported over SSH.
  const workersWithoutKubelet = cluster.machines
    .filter(isWorkerOnly)
    .map(({ name }) => name)
    .filter((name) => machineReports.get(name)?.kubeletRuns === false)

  return [...listImpairedMachines(baseline, checkIds), ...workersWithoutKubelet, ...drainedNodes]
}

/**
 * Maintenance repairs only the machines that it changes, so it tolerates failures on the others.
 * The exception is a check that must pass for the cluster to survive without one of the changed
 * machines.
 */
const findToleratedByMaintenance = (baseline: Baseline): ToleratedFailures => {
  const { cluster, intent, absent: unreachableWorkers } = baseline
  const changedMachines =
    intent.stoppedMachines ?? intent.machines ?? cluster.machines.map(({ name }) => name)
  const repairableMachines = intent.canRepair ? changedMachines : []

  const unhealthyMachines = listUnhealthyMachines(baseline)
  const machinesToRepair = unhealthyMachines.filter(
    (name) => !unreachableWorkers.includes(name) && repairableMachines.includes(name),
  )
  const essentialCheckIds = repairableMachines
    .flatMap((name) => findFunctionsLostWithout(baseline, name))
    .flatMap((clusterFunction) => clusterFunction.checkIds)

  const isTolerated = ({ id, machines = [] }: CheckResult): boolean => {
    if (essentialCheckIds.includes(id)) return false
    if (machinesToRepair.length === 0) return true

    return machines.some((machine) => !machinesToRepair.includes(machine))
  }

  const ignoredWorkers = cluster.machines
    .filter(isWorkerOnly)
    .map(({ name }) => name)
    .filter((name) => unhealthyMachines.includes(name) && !machinesToRepair.includes(name))

  return {
    workers: [...new Set([...unreachableWorkers, ...ignoredWorkers])],
    failedChecks: withExpiredLeases(
      baseline,
      groupMachinesByCheck(listFailedChecks(baseline).filter(isTolerated), machinesToRepair),
    ),
  }
}

/** Whether a machine, a core component or the endpoint is down, which any `apply` may repair. */
export const hasComponentDown = (baseline: Baseline): boolean => {
  const isEndpointDown = listFailedChecks(baseline).some(({ id }) => id === 'endpoint/answers')
  return (
    isEndpointDown ||
    listUnhealthyMachines(baseline).some((name) => !baseline.absent.includes(name))
  )
}

/** New certificates are not expected to repair a failure while the present ones are valid. */
const findToleratedByRenewal = (baseline: Baseline): ToleratedFailures => {
  const hasBadCertificate = listFailedChecks(baseline).some(({ id }) =>
    id.startsWith('certificates/'),
  )
  const mayRepair = hasBadCertificate || hasComponentDown(baseline)
  return mayRepair ? findToleratedByApply(baseline) : getBaselineFailures(baseline)
}

/** Returns the workers that the gates ignore, and the checks that may keep failing. */
export const findToleratedFailures = (baseline: Baseline): ToleratedFailures => {
  if (baseline.intent.kind === 'maintenance') return findToleratedByMaintenance(baseline)
  return baseline.intent.onlyRenews
    ? findToleratedByRenewal(baseline)
    : findToleratedByApply(baseline)
}
