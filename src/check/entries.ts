import { type Cluster, controlPlanes, nodes } from '../model/cluster.js'
import { apiAddressesOfPods } from '../render/endpoint.js'
import {
  type Check,
  checkUnknown,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'
import { withClusterFile, withOwnConfiguration } from './requirements.js'

/**
 * The user operates the balancer, or each node has its own. With a virtual IP, the balancers are
 * checked instead.
 */
const ownWays = (cluster: Cluster): boolean =>
  cluster.balancer === 'external' || cluster.balancer === 'node-local'

const everyTime = defineCheck({
  id: 'endpoint/from-nodes',
  claim: 'every node reaches the API through its proxy or load balancer, at each attempt',
  needs: ['entries'],
  after: ['control-plane/ready', 'hosted/reached'],
  applies: ownWays,
  requires: [withOwnConfiguration],
  judge: (cluster, _observed, { entries }) => {
    if (!entries) return checkUnknown('the nodes were not queried')

    const findings = nodes(cluster).map(({ name, roles }): Finding => {
      const seen = entries.find((entry) => entry.node === name)
      if (!seen || !(seen.tries > 0)) return notSeen(name, seen?.error ?? 'was not queried')
      if (!(seen.failed >= 0)) return notSeen(name, 'no result')
      if (seen.failed === 0) return fine(name)

      const text = `${seen.failed} of ${seen.tries} connections failed (${seen.error ?? 'no answer'})`
      const hairpin =
        cluster.balancer === 'external' &&
        roles.includes('control-plane') &&
        seen.failed < seen.tries &&
        !seen.servers.includes(name)

      return wrong(
        name,
        hairpin ? `${text}; it never reached itself, so the balancer does not hairpin` : text,
      )
    })

    return evaluateAll(
      findings,
      'node-cannot-reach-api',
      (all) => `${listed(all.map((one) => one.name))}, ${entries[0]?.tries} connections each`,
    )
  },
})

const everyServer = defineCheck({
  id: 'endpoint/all-servers',
  claim: 'the balancer uses exactly the API servers in the file',
  needs: ['entries'],
  after: ['control-plane/ready', 'endpoint/from-nodes'],
  applies: (cluster) => cluster.balancer === 'external',
  requires: [withClusterFile],
  judge: (cluster, _observed, { entries }) => {
    if (!entries) return checkUnknown('the nodes were not queried')

    const asked = entries.filter((entry) => entry.tries > entry.failed)
    if (asked.length < nodes(cluster).length) {
      return checkUnknown(
        `${listed(asked.map((one) => one.node))} of ${nodes(cluster).length} nodes got a connection`,
      )
    }

    const seen = new Set(asked.flatMap((one) => one.servers))
    const known = controlPlanes(cluster).map((machine) => machine.name)
    const findings = [
      ...known.map((name) => (seen.has(name) ? fine(name) : wrong(name, 'got no connection'))),
      ...[...seen]
        .filter((name) => !known.includes(name))
        .map((name) =>
          wrong(name, 'gets connections, but is not in the file', { machine: known[0] ?? name }),
        ),
    ]

    return evaluateAll(findings, 'balancer-omits-api-server', (all) =>
      listed(all.map((one) => one.name)),
    )
  },
})

const fromPods = defineCheck({
  id: 'endpoint/from-pods',
  claim: 'the Service kubernetes leads only to the API',
  needs: ['api-addresses'],
  judge: (cluster, _observed, live) => {
    const seen = live.apiAddresses
    if (!seen) return checkUnknown('the Service was not read')

    const planes = controlPlanes(cluster)
    // With kubeadm, each API server adds the address that it advertises. That can be the endpoint.
    const advertised =
      seen.length > 0 && seen.every((one) => one === cluster.endpoint.address)
        ? seen
        : planes.map((machine) => machine.address)
    const desired = cluster.observed ? advertised : apiAddressesOfPods(cluster)

    const machineOf = (address: string): string =>
      (planes.find((machine) => machine.address === address) ?? planes[0] ?? cluster.hosted?.host)
        ?.name ?? address

    const findings = [
      ...desired.map((one) =>
        seen.includes(one)
          ? fine(one)
          : wrong(one, 'is not behind the Service', { machine: machineOf(one) }),
      ),
      ...seen
        .filter((one) => !desired.includes(one))
        .map((one) =>
          wrong(one, `is behind the Service, which should lead to ${listed(desired)}`, {
            machine: machineOf(one),
          }),
        ),
    ]

    return evaluateAll(findings, 'kubernetes-service-differs', seen.join(', '))
  },
})

export const wayChecks: readonly Check[] = [everyTime, everyServer, fromPods]
