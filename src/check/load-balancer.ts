// Health checks of MetalLB, which serves the Services of type LoadBalancer. quorate deploys a test
// web server (`web`) behind such a Service. The API's load balancers are checked in balancer.ts.

import { metallbNamespace } from '../features/addons/render/metallb.js'
import type { Cluster } from '../model/cluster.js'
import { uninitializedTaint } from '../model/node.js'
import type { Observed, PodFacts } from '../model/observed.js'
import { listProbedMachines } from '../observe/probes.js'
import { isTimeoutMessage } from '../observe/restrictions.js'
import { probeNamespace } from '../render/probe.js'
import { webName } from '../render/web.js'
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
  formatNameList,
  withNote,
} from './check.js'
import { getReplicaStatus, isActivePod, isStrandedPod, type ReplicaStatus } from './replicas.js'

const hasAddressPool = (cluster: Cluster): boolean => cluster.loadBalancer !== undefined

const isTestServerPod = (pod: PodFacts): boolean =>
  pod.namespace === probeNamespace && pod.labels['app.kubernetes.io/name'] === webName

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

const inspectTestServer = (status: ReplicaStatus): Finding => {
  if (status.isSpread && status.ready >= status.desired) return findingOk('web')

  const machine = status.unreadyPods[0]?.node ?? status.machines[0]
  const text = `${status.ready} of ${status.desired} ready, on ${formatNameList(status.machines)}`
  return findingFailed('web', text, machine ? { machine } : {})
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
  description:
    'MetalLB is ready, and so are the two pods of its test server, on different machines if possible',
  needs: ['pods'],
  applies: hasAddressPool,
  evaluate: (cluster, observed) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')
    if (awaitsCloudController(cluster, observed)) return skippedUntilCloudReady

    const pods = observed.pods.filter(isActivePod)
    const testServer = getReplicaStatus(cluster, observed, {
      pods: pods.filter(isTestServerPod),
      declaredReplicas: 2,
      eligibleMachines: listProbedMachines(cluster),
    })

    const controllers = filterMetallbPods(pods, 'controller')
    const isControllerStranded =
      controllers.length > 0 && controllers.every((pod) => isStrandedPod(cluster, observed, pod))
    const controllerFinding = isControllerStranded
      ? findingOk('controller')
      : expectReadyPod('controller', controllers, 'there is no controller')

    const speakerFindings = inspectSpeakers(cluster, observed, pods)
    const evaluation = evaluateFindings(
      [controllerFinding, ...speakerFindings, inspectTestServer(testServer)],
      'metallb-not-ready',
      `${speakerFindings.length} speakers; web server on ${formatNameList(testServer.machines)}`,
    )
    if (!isControllerStranded) return evaluation

    return withNote(evaluation, `the controller of MetalLB is lost on ${controllers[0]?.node}`)
  },
})

const reachableCheck = defineCheck({
  id: 'load-balancer/reached',
  description: 'a Service of type LoadBalancer is reached from outside at an address of the pool',
  needs: ['web'],
  uses: ['nodes'],
  after: ['load-balancer/running'],
  applies: hasAddressPool,
  evaluate: (cluster, observed, { web, testPolicy }) => {
    if (awaitsCloudController(cluster, observed)) return skippedUntilCloudReady
    if (!web) return checkUnknown('the Service was not requested')

    const announcement = web.announcer ? ` (announced by ${web.announcer})` : ''
    const target = web.address ? `${web.address}${announcement}` : 'the web server'
    if (web.ok) return checkPassed(`${target}: ${web.detail} responded`)

    if (testPolicy && isTimeoutMessage(web.detail)) {
      return withNote(
        checkPassed(`${target}: not tested`),
        `test pods are not reached: the NetworkPolicy ${testPolicy} may forbid it`,
      )
    }

    return checkFailed('load-balancer-address-unreachable', `${target}: ${web.detail}`, {
      data: { address: web.address ?? 'none' },
      ...(web.announcer ? { machine: web.announcer } : {}),
    })
  },
})

export const loadBalancerChecks: readonly Check[] = [runningCheck, reachableCheck]
