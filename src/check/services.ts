import { nodes } from '../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../model/node.js'
import type { NodeServices } from '../observe/live.js'
import { isTimeout } from '../observe/restrictions.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  withNote,
  wrong,
} from './claim.js'

const passes = (result: string): boolean => ['ok', 'no-route', 'off'].includes(result)

const findingOf = (
  name: string,
  seen: NodeServices | undefined,
  dnsPolicy: string | undefined,
): Finding => {
  const { proxy, service, dns, error } = seen ?? {}
  if (!proxy || !service || !dns) return notSeen(name, error)

  const failures = [
    ...(passes(proxy) ? [] : [`kube-proxy ${proxy}`]),
    ...(passes(service) ? [] : [`the Service kubernetes is not reached (${service})`]),
    ...(passes(dns) || (dnsPolicy && isTimeout(dns)) ? [] : [`DNS does not answer (${dns})`]),
  ]
  if (failures.length > 0) return wrong(name, failures.join(', '))
  if (service === 'no-route') {
    return fine(name, 'Services were not tested from hosts without a default route')
  }

  return fine(
    name,
    dns === 'ok' || dns === 'off'
      ? ''
      : `DNS was not tested from the nodes: the NetworkPolicy ${dnsPolicy} may forbid it`,
  )
}

/** Covers the nodes without a test pod, and a kube-proxy whose old rules still work. */
const reached = defineCheck({
  id: 'nodes/services',
  claim: 'every node runs kube-proxy, and reaches a Service and DNS',
  needs: ['node-services'],
  after: ['nodes/ready', 'dns/replicas'],
  judge: (cluster, _observed, { nodeServices = [], dnsPolicy }) => {
    const findings = nodes(cluster).map(({ name }) =>
      findingOf(
        name,
        nodeServices.find(({ node }) => node === name),
        dnsPolicy,
      ),
    )

    const off = [
      ...(hasKubeProxy(cluster) ? [] : ['kube-proxy']),
      ...(hasCoredns(cluster) ? [] : ['DNS']),
    ]
    const untested = off.length > 0 ? `; not enabled, and not tested: ${listed(off)}` : ''

    const evaluation = evaluateAll(
      findings,
      'node-cannot-reach-services',
      (all) => `${all.length} of ${all.length} nodes${untested}`,
    )

    return withNote(evaluation, findings.find(({ text }) => text)?.text)
  },
})

export const serviceChecks: readonly Check[] = [reached]
