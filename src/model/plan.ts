// The plan of a change as plain data: its steps, their order and their predicted effects. `quorate
// plan` prints it, and the guards use it to refuse unsafe changes.

import type { Problem } from './problem.js'

/**
 * A mutual exclusion group, to protect the etcd quorum: steps in the same lane run one at a time.
 * `any` has no such limit.
 */
export type Lane = 'any' | 'etcd-membership' | 'etcd-disk'
export type Risk = 'none' | 'restart' | 'failover' | 'destructive'
/** What a step briefly interrupts. `entry` is the API endpoint. */
export type InterruptedService = 'entry' | 'etcd' | 'api-server' | 'kubelet' | 'pods'
export type StepState = 'done' | 'todo' | 'blocked'

/** How a step changes a file on its machine, or an object. Secrets are hidden. */
export interface Difference {
  /** The path of a file, or an object as `Kind namespace/name`. */
  of: string
  action: 'create' | 'update' | 'delete'
  /** From the live version to the desired one, as a unified diff without a header. */
  lines: string[]
  /** quorate has written it before, and it is missing or empty. */
  isRepair?: true
}

/** A manual edit of a file or an object since quorate last wrote it. */
export interface Edit {
  /** The path of a file, or an object as `Kind namespace/name`. */
  of: string
  /**
   * From the last written version to the live one. Empty if only the digest of the last written
   * version is known.
   */
  lines: string[]
  /** The field of the cluster file that expresses the edit. */
  field?: string
  /**
   * False if the step would overwrite the edit, or the change would go wrong because of it. That
   * requires --overwrite.
   */
  kept: boolean
}

/** What an application loses through a step. That requires --accept-loss. */
export interface Loss {
  /**
   * `replica`: its last ready replica, with no node for a replacement. `pod`: a pod that no
   * controller replaces. `objects`: those of a kind or a namespace. `connections`: those that a
   * NetworkPolicy does not allow. `test`: a Node would change without its smoke test.
   */
  loses: 'replica' | 'pod' | 'volume' | 'address' | 'objects' | 'connections' | 'test'
  /** `Kind namespace/name`. */
  application: string
  /** The refusal, with the cause and the hint. */
  problem: Problem
}

/** How a drain affects an application that has ready pods on the node. */
export interface Disruption {
  /** `Kind namespace/name`. */
  application: string
  /**
   * `runs-twice`: its replacement starts first. If the cluster rejects or reverts that restart, the
   * pod is evicted instead. `down`: it has no ready pod for a time.
   */
  effect: 'runs-twice' | 'down' | 'fewer-replicas'
  /** The fewest ready pods that it has during the step. */
  minReady: number
  /** Continues the name of the application. Empty if its replicas only move in turn. */
  reason: string
}

/** The predicted effects of a step. The guards evaluate them before the change starts. */
export interface Effects {
  differences?: Difference[]
  edits?: Edit[]
  losses?: Loss[]
  disruptions?: Disruption[]
}

/**
 * One step as data: the work, the machine and the dependencies. Ids are paths:
 * phase/action/machine.
 */
export interface PlannedStep extends Effects {
  id: string
  stage: string
  title: string
  machine?: string
  /** The ids of the steps that must finish first. */
  needs: string[]
  lane: Lane
  risk: Risk
  state: StepState
  /** Present if the machine serves users now. */
  interrupts?: InterruptedService[]
  /** Why the step is necessary ("haproxy.cfg differs"), or why it is blocked. */
  reason?: string
  problem?: Problem
  /**
   * The step is blocked because its state could not be observed. An earlier step may repair that.
   */
  unobserved?: true
  /** The step has nothing to do yet. It runs if earlier steps make it necessary. */
  conditional?: true
}

/**
 * Machines of a cluster in service that change together. The next batch waits until they serve
 * again.
 */
export interface Batch {
  machines: string[]
  /** The zone of these machines. Absent if they have none. */
  zone?: string
  /** Checks that must pass before these machines are changed. Empty if they do not serve now. */
  gate: string[]
  /**
   * Predicted outage of new connections to the API, from the timing profile. highMs null = until
   * repaired.
   */
  outage: { lowMs: number; highMs: number | null; because: string }
}

export interface Plan {
  v: 1
  cluster: string
  /** Stages for display. The actual order follows from `needs`. */
  stages: { id: string; title: string }[]
  steps: PlannedStep[]
  /** Order of the change if the cluster serves users. Empty if all machines may change at once. */
  batches: Batch[]
  /** Set if the Kubernetes version in the file differs from the running one. */
  version?: { from: string; to: string }
  /**
   * The round of the change that is completed before these steps: new machines join before others
   * leave.
   */
  first?: Plan
  /** The rounds after these steps, in which keys change. */
  later?: Plan[]
  /** What this round does. Absent if the change has only one. */
  aim?: string
  /** Unreachable workers, which the steps skip. */
  leftOut?: string[]
  /** Why the command would refuse this change. */
  refusals?: Problem[]
}

/** The rounds of a change, in the order in which they run. */
export const listPlanRounds = (plan: Plan): Plan[] => [
  ...(plan.first ? listPlanRounds(plan.first) : []),
  plan,
  ...(plan.later ?? []),
]

export const listPlannedSteps = (plan: Plan): PlannedStep[] =>
  listPlanRounds(plan).flatMap(({ steps }) => steps)
