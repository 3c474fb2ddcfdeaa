import { metallbNamespace } from '../features/addons/render/metallb.js'
import type { Cluster } from '../model/cluster.js'
import { uninitializedTaint } from '../model/node.js'
import type { Observed, PodFacts } from '../model/observed.js'
import { probedMachines } from '../observe/probes.js'
import { isTimeout } from '../observe/restrictions.js'
import { probeNamespace } from '../render/probe.js'
import { webName } from '../render/web.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  withNote,
  wrong,
} from './claim.js'
import { isActive, isStranded, replicasOf } from './replicas.js'

const hasPool = (cluster: Cluster): boolean => cluster.loadBalancer !== undefined

const isWeb = (pod: PodFacts): boolean =>
  pod.namespace === probeNamespace && pod.labels['app.kubernetes.io/name'] === webName

const isPart =
  (component: string) =>
  (pod: PodFacts): boolean =>
    pod.namespace === metallbNamespace && pod.labels.component === component

/** At least one of these pods is ready. */
const someReady = (name: string, pods: readonly PodFacts[], none: string): Finding => {
  if (pods.some((pod) => pod.ready)) return fine(name)

  const [late] = pods
  return wrong(
    name,
    late ? `${late.name}: ${late.reason || late.phase}` : none,
    late?.node ? { machine: late.node } : {},
  )
}

/**
 * MetalLB cannot start before a cloud controller, which the user installs when the cluster is up.
 */
const awaitsCloud = (cluster: Cluster, observed: Observed): boolean =>
  probedMachines(cluster).every(({ name }) =>
    observed.nodes.some(
      (node) => node.name === name && node.taints?.includes(uninitializedTaint.key),
    ),
  )

const waiting = withNote(
  checkPassed('not tested'),
  'MetalLB does not run until your cloud controller manager has initialised a worker',
)

const running = defineCheck({
  id: 'load-balancer/running',
  claim:
    'MetalLB is ready, and so are the two pods of its test server, on different machines if possible',
  needs: ['pods'],
  applies: hasPool,
  judge: (cluster, observed) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')
    if (awaitsCloud(cluster, observed)) return waiting

    const places = probedMachines(cluster)
    const pods = observed.pods.filter(isActive)
    const web = replicasOf(cluster, observed, { pods: pods.filter(isWeb), declared: 2, places })
    const controllers = pods.filter(isPart('controller'))
    const isLost =
      controllers.length > 0 && controllers.every((pod) => isStranded(cluster, observed, pod))

    // Speakers tolerate no taint.
    const speaking = places.filter(
      ({ name }) =>
        !observed.nodes.some((node) => node.name === name && (node.taints || node.fenced)),
    )
    const speakersOn = (node: string): PodFacts[] =>
      pods.filter((pod) => isPart('speaker')(pod) && pod.node === node)

    const where = web.late[0]?.node ?? web.machines[0]
    const evaluation = evaluateAll(
      [
        isLost
          ? fine('controller')
          : someReady('controller', controllers, 'there is no controller'),
        ...speaking.map(({ name }) => someReady(name, speakersOn(name), 'no speaker yet')),
        web.isSpread && web.ready >= web.desired
          ? fine('web')
          : wrong(
              'web',
              `${web.ready} of ${web.desired} ready, on ${listed(web.machines)}`,
              where ? { machine: where } : {},
            ),
      ],
      'metallb-not-ready',
      () => `${speaking.length} speakers; web server on ${listed(web.machines)}`,
    )

    return withNote(
      evaluation,
      isLost ? `the controller of MetalLB is lost on ${controllers[0]?.node}` : undefined,
    )
  },
})

const reached = defineCheck({
  id: 'load-balancer/reached',
  claim: 'a Service of type LoadBalancer is reached from outside at an address of the pool',
  needs: ['web'],
  uses: ['nodes'],
  after: ['load-balancer/running'],
  applies: hasPool,
  judge: (cluster, observed, { web, testPolicy }) => {
    if (awaitsCloud(cluster, observed)) return waiting
    if (!web) return checkUnknown('the Service was not requested')

    const where = web.address
      ? `${web.address}${web.announcer ? ` (announced by ${web.announcer})` : ''}`
      : 'the web server'
    const data = { address: web.address ?? 'none' }

    if (!web.ok && testPolicy && isTimeout(web.detail)) {
      return withNote(
        checkPassed(`${where}: not tested`),
        `test pods are not reached: the NetworkPolicy ${testPolicy} may forbid it`,
      )
    }

    if (!web.ok) {
      return checkFailed('load-balancer-address-unreachable', `${where}: ${web.detail}`, {
        data,
        ...(web.announcer ? { machine: web.announcer } : {}),
      })
    }

    return checkPassed(`${where}: ${web.detail} answered`)
  },
})

export const loadBalancerChecks: readonly Check[] = [running, reached]
