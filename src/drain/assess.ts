// Decides what a drain does with each pod of a node, without changing anything. A loss (the last
// replica, data, a pod without a controller) can be accepted with --accept-loss; an obstacle cannot.

import { isNodeUnreachable } from '../client/kubernetes-node.js'
import {
  getApplicationName,
  isPodTerminating,
  isServing,
  isStandalone,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { Loss } from '../model/plan.js'
import { combineErrors, type Problem, ProblemError } from '../model/problem.js'
import {
  type BlockedEviction,
  isBlockedForGood,
  isOverdueFor,
  staysIfAccepted,
  toEvictionProblem,
} from './blocked-evictions.js'
import { findEvictionBlocker } from './budgets.js'
import { findDaemonPodFate } from './daemon-pod-fate.js'
import { findDataLoss } from './data-losses.js'
import {
  type Destinations,
  fitsNowhere,
  hasJoiningNode,
  listMovingReplicas,
  type MovingReplica,
  predictDestinations,
} from './destinations.js'
import { type DrainState, getReplicas } from './drain-state.js'
import type { EvidenceMap } from './dry-runs.js'
import { sortForEviction } from './eviction-rules.js'
import { type DrainIntent, returnsToService } from './intent.js'
import { endsJob } from './jobs.js'
import { EvictionLedger } from './ledger.js'
import { predictLosses } from './losses.js'
import { selectNodePods } from './pod-lookup.js'
import { buildRecreationLoss, findRecreationLoss, listVictims, type Victim } from './pod-losses.js'
import { corednsName, getNodeName, isApplicationDaemonPod, isMovable } from './pods.js'
import { rehearseEvictions } from './rehearsal.js'
import { chooseRestarts, type RestartChoice } from './restart-candidates.js'
import { returnsWithOtherImages } from './revisions.js'
import type { PodFailure } from './stuck-pods.js'

export interface DrainAssessment {
  state: DrainState
  /** All pods on the node. */
  pods: Pod[]
  losses: Loss[]
  /** Problems that block the drain permanently. */
  obstacles: Problem[]
  /** Pods that stay on the node, as namespace/name. */
  kept: Set<string>
  /** Pods of Jobs that an eviction would end. They are waited for, unless losses are accepted. */
  jobPods: Pod[]
  singleReplicas: RestartChoice
  /** In the order of their eviction. */
  podsToEvict: Pod[]
  /** Applications whose loss means that the drain cannot wait for other ready pods. */
  exempt: Set<string>
  /** Evictions that have to wait for other pods, which may still become ready. */
  delayed: BlockedEviction[]
  destinations: Destinations
  victims: Victim[]
  /** The pods whose replacement must find its images on the other nodes. */
  imageNeeds: MovingReplica[]
}

/** What the command knows in addition to the objects of the cluster. */
export interface DrainKnowledge {
  ledger: EvictionLedger
  evidence: EvidenceMap
}

type Intent = DrainIntent & DrainKnowledge & { node: string; leaving: readonly string[] }

/**
 * Add-ons that tolerate a restart by a new kubelet. Without this exception, a cluster with one
 * worker could not be upgraded without a loss.
 */
export const restartableAddOns: readonly string[] = [
  corednsName,
  'Deployment metallb-system/controller',
  'Deployment kube-system/metrics-server',
  'Deployment local-path-storage/local-path-provisioner',
]

/** A pod that fits on no other node stays, because an eviction would only lengthen its outage. */
const staysAnyway = (pod: Pod, { stranded }: Destinations, intent: Intent): boolean => {
  const isTemporary = returnsToService(intent.kind)
  if (isStandalone(pod)) return intent.standalone === 'leave' || isTemporary

  return isTemporary && stranded.some((application) => application.pods.includes(pod))
}

/** Keeps the pod, waits for it or queues its eviction, and notes what that would cost. */
const assessPod = (pod: Pod, assessment: DrainAssessment, intent: Intent): void => {
  const { state, losses, obstacles, kept } = assessment
  const { kind, node, leaving, acceptLoss, evidence } = intent

  if (staysAnyway(pod, assessment.destinations, intent)) {
    kept.add(podName(pod))
    return
  }

  const isJobAtRisk = endsJob(pod, getReplicas(state, pod), leaving)
  if (isJobAtRisk) assessment.jobPods.push(pod)
  if (isJobAtRisk && !acceptLoss) return

  const recreationLoss = findRecreationLoss(pod, evidence)
  const loss = findDataLoss(pod, state, kind) ?? recreationLoss
  if (loss) losses.push(loss)
  if (recreationLoss) assessment.exempt.add(recreationLoss.application)

  const obstacle = findEvictionBlocker(pod, state.budgets)
  const isSaferInPlace = loss || obstacle || (isJobAtRisk && kind === 'upgrade')

  if (isSaferInPlace && acceptLoss && returnsToService(kind)) kept.add(podName(pod))
  else if (obstacle) obstacles.push({ ...obstacle.problem, machine: node })
  else assessment.podsToEvict.push(pod)
}

const assessDaemonPod = (pod: Pod, assessment: DrainAssessment, { evidence }: Intent): void => {
  const { stays, lossReason } = findDaemonPodFate(pod, assessment.state, evidence)

  if (stays) assessment.kept.add(podName(pod))
  if (lossReason) assessment.losses.push(buildRecreationLoss(pod, lossReason))
}

/** Whether a pod that an eviction waits for will not become ready, whatever the command does. */
const isStuck = (
  failure: PodFailure,
  eviction: BlockedEviction,
  state: DrainState,
  { ledger, staying = [], changesFirst }: Intent,
): boolean => {
  const { pod, kind } = failure
  if (!pod) return true
  if (ledger.isMoving(getApplicationName(pod))) return false
  if (kind === 'unschedulable' && hasJoiningNode(state, staying)) return false

  const mayBeRepaired = state.nodes.some(
    (node) => node.metadata.name === getNodeName(pod) && changesFirst?.(node),
  )
  return !mayBeRepaired && isOverdueFor(failure, eviction)
}

/** Finds the evictions that have to wait, and takes those out of the queue that would in vain. */
const assessEvictions = (assessment: DrainAssessment, intent: Intent): void => {
  const { state, destinations, exempt } = assessment
  const { kind, node, leaving, acceptLoss, ledger } = intent

  const otherNodes = state.nodes.filter(({ metadata }) => !leaving.includes(metadata.name))
  const awaitsOtherNode = ledger.listOtherAwayNodes(node).length > 0
  const otherLeavingPods = selectNodePods(state.pods, leaving).filter(
    (pod) => getNodeName(pod) !== node && isMovable(pod),
  )

  const { delayed, hopeless } = rehearseEvictions(state, {
    podsToEvict: sortForEviction(
      [...assessment.podsToEvict, ...otherLeavingPods.filter(isServing)],
      destinations.unplaced,
    ),
    isStopped: (pod) => getNodeName(pod) !== node && ledger.isStopped(pod),
    unplaced: destinations.unplaced,
    exempt,
    findUnreplaced: (replicas) =>
      ledger.findUnreplaced(
        replicas,
        (pod) => !awaitsOtherNode && fitsNowhere(pod, state, leaving),
      ),
    isHopeless: (eviction) =>
      isBlockedForGood(eviction, otherNodes, (failure) =>
        isStuck(failure, eviction, state, intent),
      ),
  })

  const isHere = ({ pod }: BlockedEviction): boolean => getNodeName(pod) === node
  assessment.delayed = delayed.filter(isHere)

  for (const eviction of hopeless) {
    const application = getApplicationName(eviction.pod)
    const problem = toEvictionProblem(eviction, kind)
    const stays =
      acceptLoss && (eviction.budget ? returnsToService(kind) : staysIfAccepted(eviction, kind))

    if (!eviction.budget) assessment.losses.push({ loses: 'replica', application, problem })
    if (!eviction.budget && !stays && (acceptLoss || isHere(eviction))) exempt.add(application)
    if (!isHere(eviction)) continue

    if (stays) assessment.kept.add(podName(eviction.pod))
    else if (eviction.budget) assessment.obstacles.push(problem)
  }

  assessment.podsToEvict = sortForEviction(
    assessment.podsToEvict.filter((pod) => !assessment.kept.has(podName(pod))),
    destinations.unplaced,
  )
}

/** The losses of this node that the user has to accept, one of each kind for an application. */
const selectLosses = (losses: readonly Loss[], { kind, node, standalone }: Intent): Loss[] => {
  const isRelevant = ({ loses, application, problem }: Loss): boolean => {
    if (problem.machine !== node) return false
    if (loses === 'pod' && (standalone ?? 'refuse') !== 'refuse') return false

    const isAddOnRestart = kind === 'upgrade' && restartableAddOns.includes(application)
    return !isAddOnRestart
  }

  const getKey = ({ application, problem }: Loss): string =>
    `${application} ${problem.code} ${problem.data.claim}`
  return [...new Map(losses.filter(isRelevant).map((loss) => [getKey(loss), loss])).values()]
}

/** Predicts what a drain of this node would do. */
export const assessWorkloads = (
  state: DrainState,
  node: string,
  drainIntent: DrainIntent,
  knowledge: DrainKnowledge = { ledger: new EvictionLedger(), evidence: new Map() },
): DrainAssessment => {
  const { kind, leaving = [node], staying } = drainIntent
  const intent: Intent = { ...drainIntent, ...knowledge, node, leaving }

  const pods = selectNodePods(state.pods, [node])
  const movablePods = pods.filter((pod) => isMovable(pod) && !isPodTerminating(pod))
  const destinations = predictDestinations(state, leaving, staying)
  const placedPods = movablePods.filter((pod) => !destinations.unplaced.has(pod))

  const assessment: DrainAssessment = {
    state,
    pods,
    losses: predictLosses(state, leaving, kind, staying, destinations),
    obstacles: [],
    kept: new Set(),
    jobPods: [],
    singleReplicas: chooseRestarts(state, placedPods, intent, intent.evidence),
    podsToEvict: [],
    exempt: new Set(destinations.stranded.map(({ application }) => application)),
    delayed: [],
    destinations,
    victims: [],
    imageNeeds: [],
  }

  // Kubernetes deletes the pods of an unreachable node in any case. Only their data is at stake.
  if (state.nodes.some((other) => other.metadata.name === node && isNodeUnreachable(other))) {
    const keptPods = movablePods.filter((pod) => staysAnyway(pod, destinations, intent))
    const dataLosses = pods.filter(isMovable).flatMap((pod) => findDataLoss(pod, state, kind) ?? [])

    return {
      ...assessment,
      losses: selectLosses(
        [...assessment.losses, ...(kind === 'remove' ? dataLosses : [])],
        intent,
      ),
      kept: new Set(keptPods.map(podName)),
      singleReplicas: { restarts: new Map(), obstacles: new Map() },
      podsToEvict: movablePods.filter((pod) => !keptPods.includes(pod)),
    }
  }

  const { restarts } = assessment.singleReplicas
  for (const pod of movablePods) {
    if (!restarts.has(getApplicationName(pod))) assessPod(pod, assessment, intent)
  }

  const daemonPods = kind === 'reboot' ? pods.filter(isApplicationDaemonPod) : []
  for (const pod of daemonPods) assessDaemonPod(pod, assessment, intent)

  assessEvictions(assessment, intent)

  const { podsToEvict } = assessment
  const preemptions = destinations.preemptions.filter(({ pod }) => podsToEvict.includes(pod))
  const victims = listVictims(state, preemptions, leaving)
  const losses = [...assessment.losses, ...victims.flatMap(({ loss }) => loss ?? [])]

  return {
    ...assessment,
    losses: selectLosses(losses, intent),
    victims,
    imageNeeds: listMovingReplicas(state, leaving, [...podsToEvict, ...restarts.values()], (pod) =>
      returnsWithOtherImages(pod, getReplicas(state, pod)),
    ),
  }
}

/** Throws the obstacles, and also the losses unless the user accepts them. */
export const requireDrainable = (
  { obstacles, losses }: Pick<DrainAssessment, 'obstacles' | 'losses'>,
  acceptLoss = false,
): void => {
  const lossProblems = acceptLoss ? [] : losses.map(({ problem }) => problem)
  const errors = [...obstacles, ...lossProblems].map((problem) => new ProblemError(problem))

  if (errors.length === 1) throw errors[0]
  if (errors.length > 1) throw combineErrors(errors)
}
