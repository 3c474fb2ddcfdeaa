import { nodes } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { PodFacts } from '../model/observed.js'
import { dnsPlaces, dnsReplicasOf, dnsTolerations } from '../render/coredns.js'
import { broken, type Claim, defineClaim, held, listed, unseen, withNote } from './claim.js'
import { replicasOf } from './replicas.js'
import { withOwnConfiguration } from './requirements.js'

/** CoreDNS uses the label of its predecessor kube-dns. */
const dnsLabels: Readonly<Record<string, string>> = { 'k8s-app': 'kube-dns' }

/** The owner's pods may have the same label, to serve behind the same Service. */
const isCoreDns = ({ namespace, name, labels }: PodFacts): boolean =>
  namespace === 'kube-system' && labels['k8s-app'] === 'kube-dns' && name.startsWith(`coredns-${labels['pod-template-hash'] ?? ''}`)

const replicas = defineClaim({
  id: 'dns/replicas',
  claim: 'all CoreDNS replicas are ready, on at least two machines',
  needs: ['pods'],
  uses: ['dns-scale'],
  applies: hasCoredns,
  judge: (cluster, observed, { dnsScale }) => {
    if (observed.pods.length === 0) return unseen('no pod was seen')
    if (dnsScale === 0) return broken('coredns-replicas-missing', 'the Deployment coredns is scaled to 0')
    // Replicas beyond those of the file are the business of the owner or an autoscaler.
    const declared = Math.min(cluster.observed ? (dnsScale ?? 1) : dnsReplicasOf(cluster), dnsScale ?? Number.POSITIVE_INFINITY)
    const tolerated = ['CriticalAddonsOnly', 'node-role.kubernetes.io/control-plane', ...dnsTolerations(cluster).map(({ key }) => key)]
    const deployed = { pods: observed.pods.filter(isCoreDns), declared, places: dnsPlaces(cluster), tolerated }
    const { wanted, ready, machines, isSpread, late } = replicasOf(cluster, observed, deployed)
    if (ready < wanted) {
      const why = late[0] ? `; ${late[0].name}: ${late[0].reason ?? late[0].phase}` : ''
      const where = [...new Set(late.flatMap((pod) => pod.node ?? []))]
      return broken('coredns-replicas-missing', `${ready} of ${wanted} ready${why}`, where[0] ? { machine: where[0], machines: where } : {})
    }
    // kubeadm leaves both replicas on the first node. That is a finding of `doctor`, and no failure.
    if (!isSpread && !cluster.observed)
      return broken('coredns-replicas-missing', `all replicas run on ${listed(machines)}`, machines[0] ? { machine: machines[0] } : {})
    const isAlone = machines.length === 1 && nodes(cluster).length > 1 && dnsReplicasOf(cluster) > 1
    return withNote(held(`${ready} on ${listed(machines)}`), isAlone ? `CoreDNS runs only on ${listed(machines)}` : undefined)
  },
})

const budget = defineClaim({
  id: 'dns/budget',
  claim: 'a PodDisruptionBudget keeps CoreDNS running while machines are drained',
  needs: ['budgets'],
  steady: true,
  applies: (cluster) => hasCoredns(cluster) && dnsReplicasOf(cluster) > 1,
  requires: [withOwnConfiguration],
  judge: (_cluster, _observed, live) => {
    if (!live.budgets) return unseen('the budgets were not read')
    const match = live.budgets.find((one) => {
      const labels = Object.entries(one.matchLabels)
      return labels.length > 0 && labels.every(([key, value]) => dnsLabels[key] === value)
    })
    return match
      ? held(match.name)
      : broken('coredns-disruption-budget-missing', `none of ${live.budgets.length} budgets in kube-system selects CoreDNS`)
  },
})

export const dnsClaims: readonly Claim[] = [replicas, budget]
