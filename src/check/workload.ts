// Health checks of the pod network as a workload sees it. They use the probe pod ("test pod" in
// messages) that quorate runs on every worker.

import { isTimeoutMessage } from '../base/describe-error.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { Observed } from '../model/observed.js'
import type { ProblemNameWith } from '../model/problem-data.js'
import type { Live, ProbeResponse } from '../observe/live.js'
import { isProbePod, listProbedMachines } from '../observe/probes.js'
import {
  type Check,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateFindings,
  type FindingPlaceholder,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
  withNote,
} from './check.js'
import { isActivePod } from './replicas.js'
import { needsTestPods } from './requirements.js'

const controlPlaneTaint = 'node-role.kubernetes.io/control-plane'

/** The nodes that must run a probe pod. `note` explains why others are exempt. */
const selectProbedNodes = (
  cluster: Cluster,
  observed: Observed,
  { probeRefusal }: Live,
): { names: string[]; note?: string } => {
  const hasPod = (name: string): boolean =>
    observed.pods.some((pod) => isProbePod(pod) && isActivePod(pod) && pod.node === name)

  const repelsProbe = ({ name, roles }: MachineSpec): boolean => {
    const node = observed.nodes.find((candidate) => candidate.name === name)
    const isDedicatedControlPlane =
      !roles.includes('worker') &&
      node?.taints?.includes(controlPlaneTaint) &&
      observed.pods.length > 0 &&
      !hasPod(name)

    return Boolean(node?.reserved || node?.fenced || isDedicatedControlPlane)
  }

  const eligibleNodes = listProbedMachines(cluster)
    .filter((machine) => !repelsProbe(machine))
    .map(({ name }) => name)
  if (eligibleNodes.length === 0) {
    return {
      names: [],
      note: 'pods were not tested: the taints of all nodes keep the test pod away',
    }
  }

  const refusedNodes = probeRefusal ? eligibleNodes.filter((name) => !hasPod(name)) : []
  if (refusedNodes.length === 0) return { names: eligibleNodes }

  return {
    names: eligibleNodes.filter(hasPod),
    note: `a policy refuses the test pod of ${formatNameList(refusedNodes)}: ${probeRefusal}`,
  }
}

const readyCheck = defineCheck({
  id: 'workload/ready',
  description: 'a test pod is ready on every worker',
  needs: ['pods', 'nodes'],
  requires: [needsTestPods],
  evaluate: (cluster, observed, live) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')

    const pods = observed.pods.filter(isProbePod)
    const { names, note } = selectProbedNodes(cluster, observed, live)
    if (names.length === 0) return withNote(checkPassed('not tested'), note)

    const findings = names.map((name) => {
      const nodePods = pods.filter((pod) => pod.node === name)
      if (nodePods.some((pod) => pod.ready)) return findingOk(name)

      const unreadyPod = nodePods.find(isActivePod) ?? nodePods[0]
      if (!unreadyPod) return findingFailed(name, 'no probe pod yet')

      const reason = unreadyPod.reason || unreadyPod.phase || 'not ready'
      return findingFailed(name, `${unreadyPod.name}: ${reason}`)
    })

    return withNote(evaluateFindings(findings, 'probe-pod-not-ready', formatNameList(names)), note)
  },
})

/** Returns the evaluation function for the probe pods' connections to one kind of target. */
const evaluateConnections =
  (targetKind: ProbeResponse['targetKind'], problemName: ProblemNameWith<FindingPlaceholder>) =>
  (cluster: Cluster, observed: Observed, live: Live): Evaluation => {
    const { probes, testPolicy: networkPolicy } = live
    if (!probes) return checkUnknown('the probe pods were not queried')

    const { names, note } = selectProbedNodes(cluster, observed, live)
    if (names.length === 0) return withNote(checkPassed('not tested'), note)
    if (targetKind === 'pod' && names.length === 1) {
      return withNote(checkPassed('no other worker runs a test pod'), note)
    }

    const responses = probes.filter(
      (probe) => probe.targetKind === targetKind && names.includes(probe.node),
    )
    const mayBeBlocked = ({ ok, detail }: ProbeResponse): boolean =>
      !ok && networkPolicy !== undefined && isTimeoutMessage(detail)

    const findings = names.map((name) => {
      const nodeResponses = responses.filter(({ node }) => node === name)
      if (nodeResponses.length === 0) return findingUnknown(name, 'its probe pod was not queried')

      const untested = nodeResponses.find(({ isUntested }) => isUntested)
      if (untested) return findingUnknown(name, `its probe pod was not queried: ${untested.detail}`)

      const failure = nodeResponses.find((response) => !response.ok && !mayBeBlocked(response))
      return failure ? findingFailed(name, `${failure.target}: ${failure.detail}`) : findingOk(name)
    })

    if (responses.some(mayBeBlocked)) {
      return withNote(
        evaluateFindings(findings, problemName, 'not tested'),
        `test pods are not reached: the NetworkPolicy ${networkPolicy} may forbid it`,
      )
    }

    const targets = [...new Set(responses.map(({ target }) => target))]
    const evidence = `${formatNameList(names)} reach ${formatNameList(targets)}`
    return withNote(evaluateFindings(findings, problemName, evidence), note)
  }

const connectionCheckDefaults = {
  needs: ['probes', 'nodes'],
  uses: ['pods'],
  // These checks cannot pass before DNS works, and the probe's resolver would block for 5 s.
  after: ['workload/ready', 'dns/replicas'],
  requires: [needsTestPods],
} as const

export const workloadChecks: readonly Check[] = [
  readyCheck,
  defineCheck({
    ...connectionCheckDefaults,
    id: 'workload/names',
    description: 'a pod on every worker resolves and reaches kubernetes.default',
    applies: hasCoredns,
    evaluate: evaluateConnections('name', 'pod-cannot-reach-api'),
  }),
  defineCheck({
    ...connectionCheckDefaults,
    id: 'workload/pods',
    description: 'a pod on every worker reaches a pod on another one',
    applies: (cluster) => listProbedMachines(cluster).length > 1,
    evaluate: evaluateConnections('pod', 'pod-cannot-reach-pod'),
  }),
  defineCheck({
    ...connectionCheckDefaults,
    id: 'workload/service',
    description: 'a pod on every worker reaches a Service',
    evaluate: evaluateConnections('service', 'pod-cannot-reach-service'),
  }),
]
