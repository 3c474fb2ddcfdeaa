// Health checks of the leader election Leases of the controller manager and the scheduler.

import { getHolderHostname } from '../client/kubernetes-lease.js'
import type { LeaseFacts, MachineFacts, Observed } from '../model/observed.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
} from './check.js'

/**
 * A hostname can differ from the machine name, and cloned hosts can share one. Returns undefined if
 * the holder's hostname does not identify a machine.
 */
const findHolderMachine = (lease: LeaseFacts, { machines }: Observed): MachineFacts | undefined => {
  const hostnameMatches = machines.filter(
    ({ hostname }) => hostname === getHolderHostname(lease.holder),
  )
  return hostnameMatches.length === 1
    ? hostnameMatches[0]
    : machines.find(({ machine }) => machine === getHolderHostname(lease.holder))
}

/**
 * The holder writes the renewal time from its own clock. The difference to this computer's clock is
 * subtracted if it is known.
 */
const getLeaseAgeMs = (lease: LeaseFacts, observed: Observed): number =>
  lease.renewAgeMs + (findHolderMachine(lease, observed)?.clockSkewMs ?? 0)

/** Time for a component to restart and try to acquire the lease. */
const restartMs = 5000

/**
 * How much longer to wait for a leader election before an expired lease counts as a failure; 0 if
 * there is no reason to wait. After a restart on the only control plane there is briefly no leader,
 * because a component that has just started waits a full lease duration before it takes over.
 */
export const getRemainingElectionMs = (observed: Observed): number => {
  const remainingTimes = observed.leases
    .filter((lease) => getLeaseAgeMs(lease, observed) >= lease.durationMs)
    .map((lease) => 2 * lease.durationMs + restartMs - getLeaseAgeMs(lease, observed))

  return Math.max(0, ...remainingTimes)
}

const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

const inspectLease = (component: string, observed: Observed): Finding => {
  if (observed.leases.length === 0) return findingUnknown(component, 'no lease was seen')

  // Other leases exist, so a missing one was never created: the component never had a leader.
  const lease = observed.leases.find(({ name }) => name === component)
  if (!lease) return findingFailed(component, 'the lease does not exist')
  if (!lease.holder) return findingFailed(component, 'the lease has no holder')

  const hasValidTimes = lease.durationMs > 0 && Number.isFinite(lease.renewAgeMs)
  if (!hasValidTimes) return findingUnknown(component, 'the lease has no valid times')

  const ageMs = getLeaseAgeMs(lease, observed)
  const machine = findHolderMachine(lease, observed)?.machine
  const holder = machine ?? getHolderHostname(lease.holder)
  const age = formatSeconds(Math.max(0, ageMs))
  const text = `${holder} renewed ${age} ago, valid for ${formatSeconds(lease.durationMs)}`
  if (ageMs < lease.durationMs) return findingOk(component, text)

  return findingFailed(component, text, machine ? { machine, data: { component } } : {})
}

const defineLeaseCheck = (component: string, displayName: string): Check =>
  defineCheck({
    id: `leases/${component.replace('kube-', '')}`,
    description: `one ${displayName} leads and keeps renewing its lease`,
    needs: ['leases'],
    evaluate: (_cluster, observed) => {
      const finding = inspectLease(component, observed)
      return evaluateFindings([finding], 'lease-expired', finding.text)
    },
  })

export const leaseChecks: readonly Check[] = [
  defineLeaseCheck('kube-controller-manager', 'controller manager'),
  defineLeaseCheck('kube-scheduler', 'scheduler'),
]
