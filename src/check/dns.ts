// Health checks of the CoreDNS replicas and their PodDisruptionBudget. `observed` holds the
// collected facts, whereas `cluster.observed` marks a cluster that quorate did not build.

import { type Cluster, controlPlanes, nodes } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { Observed, PodFacts } from '../model/observed.js'
import {
  desiredDnsReplicas,
  dnsLabels,
  dnsMayShareNode,
  dnsTolerations,
  prefersDnsOnWorkers,
} from '../render/coredns-scheduling.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  formatNameList,
  withNote,
} from './check.js'
import { getReplicaStatus, type ReplicaStatus } from './replicas.js'
import { needsManagedConfiguration } from './requirements.js'

/**
 * Also matches the name, because the user's own pods may carry the label to join the same Service.
 */
const isCoreDns = ({ namespace, name, labels }: PodFacts): boolean =>
  namespace === 'kube-system' &&
  labels['k8s-app'] === 'kube-dns' &&
  name.startsWith(`coredns-${labels['pod-template-hash'] ?? ''}`)

/** The note for replicas that run on control planes, although the cluster has workers for them. */
const describeFallback = (
  cluster: Cluster,
  dnsNodes: readonly string[],
  readyReplicas: number,
): string | undefined => {
  const controlPlaneNodes = dnsNodes.filter((node) =>
    controlPlanes(cluster).some(({ name }) => name === node),
  )
  if (controlPlaneNodes.length === 0 || !prefersDnsOnWorkers(cluster)) return undefined

  const risk = `CoreDNS runs on ${formatNameList(controlPlaneNodes)}, so DNS queries would fail while all control planes are down`
  // quorate never moves the only replica, because DNS would be down meanwhile.
  return readyReplicas > 1
    ? `${risk}. Once a worker can take it, applying the cluster file moves it back`
    : risk
}

const describeSingleNode = (cluster: Cluster, dnsNodes: readonly string[]): string | undefined => {
  const couldSpread = nodes(cluster).length > 1 && desiredDnsReplicas(cluster) > 1
  return dnsNodes.length === 1 && couldSpread
    ? `CoreDNS runs only on ${formatNameList(dnsNodes)}`
    : undefined
}

/** `scale` is the replica count of the live Deployment, if it was read. */
const getDnsReplicas = (cluster: Cluster, observed: Observed, scale?: number): ReplicaStatus => {
  // Replicas beyond those in the cluster file are up to the user or an autoscaler.
  const configuredCount = cluster.observed ? (scale ?? 1) : desiredDnsReplicas(cluster)

  return getReplicaStatus(cluster, observed, {
    pods: observed.pods.filter(isCoreDns),
    declaredReplicas: Math.min(configuredCount, scale ?? configuredCount),
    eligibleMachines: nodes(cluster),
    toleratedTaints: [
      'CriticalAddonsOnly',
      'node-role.kubernetes.io/control-plane',
      ...dnsTolerations(cluster).map(({ key }) => key),
    ],
    mayShareNode: dnsMayShareNode(cluster),
  })
}

const reportUnreadyReplicas = ({ ready, desired, unreadyPods }: ReplicaStatus): Evaluation => {
  const [firstPod] = unreadyPods
  const reason = firstPod ? `; ${firstPod.name}: ${firstPod.reason ?? firstPod.phase}` : ''

  const machines = [...new Set(unreadyPods.flatMap((pod) => pod.node ?? []))]
  const details = machines[0] ? { machine: machines[0], machines } : {}

  return checkFailed('coredns-replicas-missing', `${ready} of ${desired} ready${reason}`, details)
}

const replicasCheck = defineCheck({
  id: 'dns/replicas',
  description: 'all CoreDNS replicas are ready, on at least two machines',
  needs: ['pods'],
  uses: ['dns-scale'],
  applies: hasCoredns,
  evaluate: (cluster, observed, { dnsScale }) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')
    if (dnsScale === 0) {
      return checkFailed('coredns-replicas-missing', 'the Deployment coredns is scaled to 0')
    }

    const status = getDnsReplicas(cluster, observed, dnsScale)
    const { desired, ready, machines, isSpread } = status
    if (ready < desired) return reportUnreadyReplicas(status)

    // kubeadm leaves both replicas on the first node. In an observed cluster, `doctor` reports
    // that, and this check passes.
    const mustSpread = !cluster.observed && !dnsMayShareNode(cluster)
    if (mustSpread && !isSpread) {
      return checkFailed(
        'coredns-replicas-missing',
        `all replicas run on ${formatNameList(machines)}`,
        machines[0] ? { machine: machines[0] } : {},
      )
    }

    let evaluation = checkPassed(`${ready} on ${formatNameList(machines)}`)
    evaluation = withNote(evaluation, describeSingleNode(cluster, machines))
    return withNote(evaluation, describeFallback(cluster, machines, ready))
  },
})

const budgetCheck = defineCheck({
  id: 'dns/budget',
  description: 'a PodDisruptionBudget keeps CoreDNS running while machines are drained',
  needs: ['budgets'],
  steady: true,
  applies: (cluster) => hasCoredns(cluster) && desiredDnsReplicas(cluster) > 1,
  requires: [needsManagedConfiguration],
  evaluate: (_cluster, _observed, live) => {
    if (!live.budgets) return checkUnknown('the budgets were not read')

    const match = live.budgets.find((budget) => {
      const labels = Object.entries(budget.matchLabels)
      return labels.length > 0 && labels.every(([key, value]) => dnsLabels[key] === value)
    })
    if (match) return checkPassed(match.name)

    const evidence = `none of ${live.budgets.length} budgets in kube-system selects CoreDNS`
    return checkFailed('coredns-disruption-budget-missing', evidence)
  },
})

export const dnsChecks: readonly Check[] = [replicasCheck, budgetCheck]
