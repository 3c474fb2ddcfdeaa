// Health checks of MetalLB, which serves the Services of type LoadBalancer. The API's load balancers
// are checked in balancer.ts.

import { metallbNamespace } from '../features/addons/render/metallb.js'
import type { Cluster } from '../model/cluster.js'
import { uninitializedTaint } from '../model/node.js'
import type { Observed, PodFacts } from '../model/observed.js'
import type { PoolAddress } from '../observe/live.js'
import { listProbedMachines } from '../observe/probes.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  withNote,
} from './check.js'
import { isActivePod, isStrandedPod } from './replicas.js'

const hasAddressPool = (cluster: Cluster): boolean => cluster.loadBalancer !== undefined

const filterMetallbPods = (pods: readonly PodFacts[], component: string): PodFacts[] =>
  pods.filter((pod) => pod.namespace === metallbNamespace && pod.labels.component === component)

const expectReadyPod = (name: string, pods: readonly PodFacts[], textIfNone: string): Finding => {
  if (pods.some((pod) => pod.ready)) return findingOk(name)

  const [pod] = pods
  if (!pod) return findingFailed(name, textIfNone)

  const details = pod.node ? { machine: pod.node } : {}
  return findingFailed(name, `${pod.name}: ${pod.reason || pod.phase}`, details)
}

/** Returns a finding for each node that should run a speaker. Speakers tolerate no taints. */
const inspectSpeakers = (
  cluster: Cluster,
  observed: Observed,
  pods: readonly PodFacts[],
): Finding[] => {
  const speakers = filterMetallbPods(pods, 'speaker')
  const isTainted = (name: string): boolean =>
    observed.nodes.some((node) => node.name === name && (node.taints || node.fenced))

  return listProbedMachines(cluster)
    .filter(({ name }) => !isTainted(name))
    .map(({ name }) => {
      const nodeSpeakers = speakers.filter((pod) => pod.node === name)
      return expectReadyPod(name, nodeSpeakers, 'no speaker yet')
    })
}

/**
 * MetalLB cannot start until a cloud controller manager has initialised a node. The user installs
 * that after the cluster is up, so the checks must pass without it.
 */
const awaitsCloudController = (cluster: Cluster, observed: Observed): boolean =>
  listProbedMachines(cluster).every(({ name }) =>
    observed.nodes.some(
      (node) => node.name === name && node.taints?.includes(uninitializedTaint.key),
    ),
  )

const skippedUntilCloudReady = withNote(
  checkPassed('not tested'),
  'MetalLB does not run until your cloud controller manager has initialised a worker',
)

const runningCheck = defineCheck({
  id: 'load-balancer/running',
  description: 'the controller of MetalLB is ready, and a speaker on every worker',
  needs: ['pods'],
  applies: hasAddressPool,
  evaluate: (cluster, observed) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')
    if (awaitsCloudController(cluster, observed)) return skippedUntilCloudReady

    const pods = observed.pods.filter(isActivePod)
    const controllers = filterMetallbPods(pods, 'controller')
    const isControllerStranded =
      controllers.length > 0 && controllers.every((pod) => isStrandedPod(cluster, observed, pod))
    const controllerFinding = isControllerStranded
      ? findingOk('controller')
      : expectReadyPod('controller', controllers, 'there is no controller')

    const speakerFindings = inspectSpeakers(cluster, observed, pods)
    const evaluation = evaluateFindings(
      [controllerFinding, ...speakerFindings],
      'metallb-not-ready',
      `${speakerFindings.length} speakers`,
    )
    if (!isControllerStranded) return evaluation

    return withNote(evaluation, `the controller of MetalLB is lost on ${controllers[0]?.node}`)
  },
})

const describeAddress = ({ address, service, announcer }: PoolAddress): string =>
  `${address} of ${service} (announced by ${announcer})`

const reachableCheck = defineCheck({
  id: 'load-balancer/reached',
  description: 'another machine finds the address of a Service of type LoadBalancer on the network',
  needs: ['pool'],
  uses: ['nodes'],
  after: ['load-balancer/running'],
  applies: hasAddressPool,
  evaluate: (cluster, observed, { poolAddresses }) => {
    if (awaitsCloudController(cluster, observed)) return skippedUntilCloudReady
    if (!poolAddresses) return checkUnknown('the addresses were not queried')

    const [first] = poolAddresses
    if (!first) return checkPassed('not tested: no address of the pool is announced')
    if (cluster.machines.length === 1) return checkPassed('not tested: there is no other machine')

    // The others may be silent because of their own Services.
    const found = poolAddresses.find(({ responds }) => responds)
    if (found) return checkPassed(`${found.askedFrom} finds ${describeAddress(found)}`)

    const evidence = `${describeAddress(first)}: no response to ARP requests of ${first.askedFrom}`
    return checkFailed('load-balancer-address-unreachable', evidence, {
      data: { address: first.address },
      machine: first.announcer,
    })
  },
})

export const loadBalancerChecks: readonly Check[] = [runningCheck, reachableCheck]
