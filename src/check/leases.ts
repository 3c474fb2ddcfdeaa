import type { LeaseFacts, MachineFacts, Observed } from '../model/observed.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'

/**
 * Lease holders are named `<host name>_<uuid>` (client-go leader election in every Kubernetes
 * component).
 */
const hostOf = (lease: LeaseFacts): string => lease.holder.split('_')[0] ?? ''

/**
 * A host need not have the name of its machine, and clones can share one. Undefined if the name
 * does not identify a machine.
 */
const machineOf = (lease: LeaseFacts, { machines }: Observed): MachineFacts | undefined => {
  const named = machines.filter(({ hostname }) => hostname === hostOf(lease))
  return named.length === 1 ? named[0] : machines.find(({ machine }) => machine === hostOf(lease))
}

/**
 * The holder writes the renewal time from its own clock. The difference to this computer's clock is
 * subtracted if it is known.
 */
const ageOf = (lease: LeaseFacts, observed: Observed): number =>
  lease.renewAgeMs + (machineOf(lease, observed)?.clockSkewMs ?? 0)

/** Time for a program to restart and to ask for the lease. */
const restartMs = 5000

/**
 * For how much longer the expired leases may only wait for their next holder; 0 if none does. A
 * program that has just started lets a whole lease pass before it takes over, so after its restart
 * on the only control plane nobody leads for a moment.
 */
export const electionLeftMs = (observed: Observed): number => {
  const expired = observed.leases.filter((lease) => ageOf(lease, observed) >= lease.durationMs)
  return Math.max(
    0,
    ...expired.map((lease) => 2 * lease.durationMs + restartMs - ageOf(lease, observed)),
  )
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

const fresh = (component: string, subject: string): Check =>
  defineCheck({
    id: `leases/${component.replace('kube-', '')}`,
    claim: `one ${subject} leads and keeps renewing its lease`,
    needs: ['leases'],
    judge: (_cluster, observed) => {
      const lease = observed.leases.find((candidate) => candidate.name === component)
      const finding = ((): Finding => {
        if (!lease) {
          // Other leases exist, so this one was never created: the component never had a leader.
          return observed.leases.length > 0
            ? wrong(component, 'the lease does not exist')
            : notSeen(component, 'no lease was seen')
        }

        if (!lease.holder) return wrong(component, 'the lease has no holder')
        if (!(lease.durationMs > 0) || !Number.isFinite(lease.renewAgeMs)) {
          return notSeen(component, 'the lease has no valid times')
        }

        const age = ageOf(lease, observed)
        const machine = machineOf(lease, observed)?.machine
        const text = `${machine ?? hostOf(lease)} renewed ${seconds(Math.max(0, age))} ago, valid for ${seconds(lease.durationMs)}`
        return age < lease.durationMs
          ? fine(component, text)
          : wrong(component, text, machine ? { machine } : {})
      })()

      return evaluateAll([finding], 'lease-expired', (all) => listed(all.map((one) => one.text)))
    },
  })

export const leaseChecks: readonly Check[] = [
  fresh('kube-controller-manager', 'controller manager'),
  fresh('kube-scheduler', 'scheduler'),
]
