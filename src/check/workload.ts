import type { Cluster, MachineSpec } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { Observed } from '../model/observed.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { Live, ProbeResponse } from '../observe/live.js'
import { isProbe, probedMachines } from '../observe/probes.js'
import { isTimeout } from '../observe/restrictions.js'
import {
  type Check,
  checkPassed,
  checkUnknown,
  defineCheck,
  evaluateAll,
  fine,
  listed,
  notSeen,
  withNote,
  wrong,
} from './claim.js'
import { isActive } from './replicas.js'
import { withTestPods } from './requirements.js'

const controlPlaneTaint = 'node-role.kubernetes.io/control-plane'

/** The nodes that must run a probe pod, and why others need not. */
const probedNow = (
  cluster: Cluster,
  observed: Observed,
  { probeRefusal }: Live,
): { names: string[]; note?: string } => {
  const hasPod = (name: string): boolean =>
    observed.pods.some((pod) => isProbe(pod) && isActive(pod) && pod.node === name)

  const evicts = ({ name, roles }: MachineSpec): boolean => {
    const node = observed.nodes.find((candidate) => candidate.name === name)
    const isDedicated =
      !roles.includes('worker') &&
      node?.taints?.includes(controlPlaneTaint) &&
      observed.pods.length > 0 &&
      !hasPod(name)

    return Boolean(node?.reserved || node?.fenced || isDedicated)
  }

  const open = probedMachines(cluster).flatMap((machine) => (evicts(machine) ? [] : [machine.name]))
  if (open.length === 0) {
    return {
      names: [],
      note: 'pods were not tested: the taints of all nodes keep the test pod away',
    }
  }

  const refused = probeRefusal ? open.filter((name) => !hasPod(name)) : []
  if (refused.length === 0) return { names: open }

  return {
    names: open.filter(hasPod),
    note: `a policy refuses the test pod of ${listed(refused)}: ${probeRefusal}`,
  }
}

const ready = defineCheck({
  id: 'workload/ready',
  claim: 'a test pod is ready on every worker',
  needs: ['pods', 'nodes'],
  requires: [withTestPods],
  judge: (cluster, observed, live) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')

    const pods = observed.pods.filter(isProbe)
    const { names, note } = probedNow(cluster, observed, live)
    if (names.length === 0) return withNote(checkPassed('not tested'), note)

    const findings = names.map((name) => {
      const here = pods.filter((pod) => pod.node === name)
      if (here.some((pod) => pod.ready)) return fine(name)

      const late = here.find(isActive) ?? here[0]
      return wrong(
        name,
        late ? `${late.name}: ${late.reason || late.phase || 'not ready'}` : 'no probe pod yet',
      )
    })

    return withNote(evaluateAll(findings, 'probe-pod-not-ready', listed(names)), note)
  },
})

const reaches = (
  what: ProbeResponse['what'],
  id: string,
  claim: string,
  problem: ProblemName,
  applies?: (cluster: Cluster) => boolean,
): Check =>
  defineCheck({
    id,
    claim,
    needs: ['probes', 'nodes'],
    uses: ['pods'],
    // Before DNS works, this check cannot succeed, and the resolver of the probe would block for 5
    // s.
    after: ['workload/ready', 'dns/replicas'],
    ...(applies ? { applies } : {}),
    requires: [withTestPods],
    judge: (cluster, observed, live) => {
      const { probes, testPolicy } = live
      if (!probes) return checkUnknown('the probe pods were not queried')

      const { names, note } = probedNow(cluster, observed, live)
      if (names.length === 0) return withNote(checkPassed('not tested'), note)
      if (what === 'pod' && names.length === 1) {
        return withNote(checkPassed('no other worker runs a test pod'), note)
      }

      const asked = probes.filter((probe) => probe.what === what && names.includes(probe.node))
      const isForbidden = ({ ok, detail }: ProbeResponse): boolean =>
        !ok && testPolicy !== undefined && isTimeout(detail)

      const findings = names.map((name) => {
        const responses = asked.filter((one) => one.node === name)
        const bad = responses.find((response) => !response.ok && !isForbidden(response))
        if (bad) return wrong(name, `${bad.target}: ${bad.detail}`)
        return responses.length > 0 ? fine(name) : notSeen(name, 'its probe pod was not queried')
      })

      if (asked.some(isForbidden)) {
        return withNote(
          evaluateAll(findings, problem, 'not tested'),
          `test pods are not reached: the NetworkPolicy ${testPolicy} may forbid it`,
        )
      }

      return withNote(
        evaluateAll(
          findings,
          problem,
          `${listed(names)} reach ${listed([...new Set(asked.map((one) => one.target))])}`,
        ),
        note,
      )
    },
  })

export const workloadChecks: readonly Check[] = [
  ready,
  reaches(
    'name',
    'workload/names',
    'a pod on every worker resolves and reaches kubernetes.default',
    'pod-cannot-reach-api',
    hasCoredns,
  ),
  reaches(
    'pod',
    'workload/pods',
    'a pod on every worker reaches a pod on another one',
    'pod-cannot-reach-pod',
    (cluster) => probedMachines(cluster).length > 1,
  ),
  reaches(
    'service',
    'workload/service',
    'a pod on every worker reaches a Service',
    'pod-cannot-reach-service',
  ),
]
