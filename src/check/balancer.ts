import { groupBy } from '../base/group-by.js'
import { apiServerCount, type Cluster, type MachineSpec } from '../model/cluster.js'
import type { BalancerFacts, Observed } from '../model/observed.js'
import { proxyIn } from '../model/proxy.js'
import { apiEndpoints, proxyPlace } from '../render/endpoint.js'
import { nginxNeedsNonlocalBind } from '../render/nginx.js'
import {
  type Check,
  checkFailed,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'
import { withBackendStates, withBalancerLogins, withOwnConfiguration } from './requirements.js'

const proxies = (cluster: Cluster): MachineSpec[] =>
  cluster.machines.filter((machine) => proxyPlace(cluster, machine) !== undefined)

const hasProxy = (cluster: Cluster): boolean => proxies(cluster).length > 0

/** Open-source nginx does not report the state of its backends. */
const reportsBackends = (cluster: Cluster): boolean =>
  hasProxy(cluster) && proxyIn(cluster) === 'haproxy'

const perProxy = (
  cluster: Cluster,
  observed: Observed,
  look: (facts: BalancerFacts) => Finding | Finding[],
): Finding[] =>
  proxies(cluster).flatMap(({ name }) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    if (!facts) return notSeen(name)
    return facts.reachable === false ? notSeen(name, facts.error ?? 'not reachable') : look(facts)
  })

const running = defineCheck({
  id: 'balancer/running',
  claim: 'the proxy runs on every balancer',
  needs: ['balancers'],
  applies: hasProxy,
  requires: [withBalancerLogins],
  judge: (cluster, observed) =>
    evaluateAll(
      perProxy(cluster, observed, (one) =>
        one.running ? fine(one.machine) : wrong(one.machine, one.error ?? 'the proxy does not run'),
      ),
      'balancer-not-running',
      (all) => listed(all.map((one) => one.name)),
    ),
})

const backends = defineCheck({
  id: 'balancer/backends',
  claim: 'every balancer reports every API server as up',
  needs: ['balancers'],
  after: ['control-plane/ready', 'hosted/reached', 'balancer/running'],
  applies: reportsBackends,
  requires: [withBalancerLogins, withBackendStates],
  judge: (cluster, observed) => {
    const desired = cluster.hosted?.service.type === 'LoadBalancer' ? 1 : apiServerCount(cluster)

    // A server that is down gets no traffic. It is no failure if the cluster does not count on it.
    const isOwn = (server = ''): boolean =>
      cluster.hosted !== undefined ||
      !server ||
      apiEndpoints(cluster).some(({ name }) => name === server)

    const findings = perProxy(cluster, observed, (one) => {
      if (!one.running) return wrong(one.machine, one.error ?? 'the proxy does not run')

      // Backends without a check receive traffic only if all checks fail. Their state contains no
      // information about the servers.
      const checked = one.backends.filter(
        (b) => b.status !== 'no check' && (b.status === 'UP' || isOwn(b.server)),
      )

      // A server is listed in the backend that checks it and in the backend that sends traffic to
      // it. The first row contains the reason for its state.
      const rows = checked.filter((b) => b.status !== 'UP')
      const names = [...new Set(rows.map((b) => b.server))]
      const down = names.flatMap(
        (name) =>
          rows.find((b) => b.server === name && b.checkStatus) ??
          rows.find((b) => b.server === name) ??
          [],
      )

      // With a hosted control plane, the balancer checks every node of the host cluster. Nodes
      // without an API server are down.
      const spare = cluster.hosted ? Math.max(0, apiEndpoints(cluster).length - desired) : 0
      if (down.length > spare) {
        return down.map((b) =>
          wrong(
            one.machine,
            `${b.server} is ${b.status}${b.checkStatus ? ` (${b.checkStatus})` : ''}`,
            { machine: b.server },
          ),
        )
      }

      if (checked.length === 0) return notSeen(one.machine, 'haproxy reports no backends')

      const up = new Set(checked.map((b) => b.server)).size - down.length
      // A server that the proxy does not know is a finding of `doctor`.
      return up < desired && !cluster.observed
        ? wrong(one.machine, `uses ${up} API servers, the file has ${desired}`)
        : fine(one.machine)
    })

    return evaluateAll(
      findings,
      'balancer-backend-down',
      (all) =>
        `${cluster.observed ? 'all' : `${desired} of ${desired}`} up on ${listed(all.map((one) => one.name))}`,
    )
  },
})

/**
 * Beside an API server, nginx listens only on the virtual IP, so its file differs from that of
 * other balancers.
 */
const listensAlone = (cluster: Cluster, name: string): boolean =>
  cluster.machines.some(
    (machine) => machine.name === name && nginxNeedsNonlocalBind(cluster, machine),
  )

/** The machines by the digest of their configuration. */
const bySum = (balancers: readonly BalancerFacts[]): Map<string, string[]> => {
  const sums = new Map<string, string[]>()
  for (const { configSum, machine } of balancers) {
    if (configSum) sums.set(configSum, [...(sums.get(configSum) ?? []), machine])
  }
  return sums
}

const sameConfig = defineCheck({
  id: 'balancer/same-config',
  claim: 'all balancers have the same proxy configuration',
  needs: ['balancers'],
  steady: true,
  // A change keeps an edit. Any other difference ends with the steps that write the files.
  userRepairs: () => true,
  applies: (cluster) => proxies(cluster).length > 1,
  requires: [withOwnConfiguration],
  judge: (cluster, observed) => {
    const findings = perProxy(cluster, observed, (one) =>
      one.configSum ? fine(one.machine) : notSeen(one.machine, 'its configuration was not read'),
    )
    const groups = [
      ...groupBy(observed.balancers, ({ machine }) => listensAlone(cluster, machine)).values(),
    ].map(bySum)
    const sums = groups.find(({ size }) => size > 1)
    if (sums) {
      const sorted = [...sums].sort((a, b) => a[1].length - b[1].length)
      const odd = sorted[0]?.[1][0]
      return checkFailed(
        'balancer-configurations-differ',
        sorted.map(([sum, names]) => `${listed(names)} ${sum.slice(0, 12)}`).join('; '),
        odd ? { machine: odd } : {},
      )
    }

    return evaluateAll(
      findings,
      'balancer-configurations-differ',
      () =>
        `sha256 ${groups.flatMap((same) => [...same.keys()].map((sum) => sum.slice(0, 12))).join(' and ')}`,
    )
  },
})

export const balancerChecks: readonly Check[] = [running, backends, sameConfig]
