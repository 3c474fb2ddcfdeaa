import { type Cluster, controlPlanes, nodes } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { PodFacts } from '../model/observed.js'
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
  listed,
  withNote,
} from './claim.js'
import { replicasOf } from './replicas.js'
import { withOwnConfiguration } from './requirements.js'

/** The owner's pods may have the same label, to serve behind the same Service. */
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
  const fallbacks = dnsNodes.filter((node) =>
    controlPlanes(cluster).some(({ name }) => name === node),
  )
  if (fallbacks.length === 0 || !prefersDnsOnWorkers(cluster)) return undefined

  const risk = `CoreDNS runs on ${listed(fallbacks)}, so DNS queries would fail while all control planes are down`
  // quorate never moves the only replica, because DNS would be down meanwhile.
  return readyReplicas > 1
    ? `${risk}. Once a worker can take it, applying the cluster file moves it back`
    : risk
}

const replicas = defineCheck({
  id: 'dns/replicas',
  claim: 'all CoreDNS replicas are ready, on at least two machines',
  needs: ['pods'],
  uses: ['dns-scale'],
  applies: hasCoredns,
  judge: (cluster, observed, { dnsScale }) => {
    if (observed.pods.length === 0) return checkUnknown('no pod was seen')
    if (dnsScale === 0) {
      return checkFailed('coredns-replicas-missing', 'the Deployment coredns is scaled to 0')
    }

    // Replicas beyond those of the file are the business of the owner or an autoscaler.
    const declared = Math.min(
      cluster.observed ? (dnsScale ?? 1) : desiredDnsReplicas(cluster),
      dnsScale ?? Number.POSITIVE_INFINITY,
    )

    const tolerated = [
      'CriticalAddonsOnly',
      'node-role.kubernetes.io/control-plane',
      ...dnsTolerations(cluster).map(({ key }) => key),
    ]

    const mayShareNode = dnsMayShareNode(cluster)
    const deployed = {
      pods: observed.pods.filter(isCoreDns),
      declared,
      places: nodes(cluster),
      tolerated,
      mayShareNode,
    }

    const { desired, ready, machines, isSpread, late } = replicasOf(cluster, observed, deployed)
    if (ready < desired) {
      const why = late[0] ? `; ${late[0].name}: ${late[0].reason ?? late[0].phase}` : ''
      const where = [...new Set(late.flatMap((pod) => pod.node ?? []))]
      return checkFailed(
        'coredns-replicas-missing',
        `${ready} of ${desired} ready${why}`,
        where[0] ? { machine: where[0], machines: where } : {},
      )
    }

    // kubeadm leaves both replicas on the first node. That is a finding of `doctor`, and no
    // failure.
    if (!isSpread && !cluster.observed && !mayShareNode) {
      return checkFailed(
        'coredns-replicas-missing',
        `all replicas run on ${listed(machines)}`,
        machines[0] ? { machine: machines[0] } : {},
      )
    }

    const isAlone =
      machines.length === 1 && nodes(cluster).length > 1 && desiredDnsReplicas(cluster) > 1
    const passed = withNote(
      checkPassed(`${ready} on ${listed(machines)}`),
      isAlone ? `CoreDNS runs only on ${listed(machines)}` : undefined,
    )

    return withNote(passed, describeFallback(cluster, machines, ready))
  },
})

const budget = defineCheck({
  id: 'dns/budget',
  claim: 'a PodDisruptionBudget keeps CoreDNS running while machines are drained',
  needs: ['budgets'],
  steady: true,
  applies: (cluster) => hasCoredns(cluster) && desiredDnsReplicas(cluster) > 1,
  requires: [withOwnConfiguration],
  judge: (_cluster, _observed, live) => {
    if (!live.budgets) return checkUnknown('the budgets were not read')

    const match = live.budgets.find((budget) => {
      const labels = Object.entries(budget.matchLabels)
      return labels.length > 0 && labels.every(([key, value]) => dnsLabels[key] === value)
    })

    return match
      ? checkPassed(match.name)
      : checkFailed(
          'coredns-disruption-budget-missing',
          `none of ${live.budgets.length} budgets in kube-system selects CoreDNS`,
        )
  },
})

export const dnsChecks: readonly Check[] = [replicas, budget]
