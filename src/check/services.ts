// Health check of kube-proxy, Services and DNS, tested from the nodes themselves. Unlike the test
// pods, this covers every node, and it detects a failed kube-proxy whose old rules still work.

import { isTimeoutMessage } from '../base/describe-error.js'
import { nodes } from '../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../model/node.js'
import type { NodeServices } from '../observe/live.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
  withNote,
} from './check.js'

/** `no-route`: untested, as the host has no default route. `off`: the add-on is disabled. */
const isAcceptable = (result: string): boolean => ['ok', 'no-route', 'off'].includes(result)

const inspectNode = (
  name: string,
  facts: NodeServices | undefined,
  dnsNetworkPolicy: string | undefined,
): Finding => {
  const { proxy, service, dns, error } = facts ?? {}
  if (!proxy || !service || !dns) return findingUnknown(name, error)

  const mayBeBlockedByPolicy = dnsNetworkPolicy && isTimeoutMessage(dns)
  const failures: string[] = []
  if (!isAcceptable(proxy)) failures.push(`kube-proxy ${proxy}`)
  if (!isAcceptable(service)) failures.push(`the Service kubernetes is not reached (${service})`)
  if (!isAcceptable(dns) && !mayBeBlockedByPolicy) failures.push(`DNS does not respond (${dns})`)
  if (failures.length > 0) return findingFailed(name, failures.join(', '))

  if (service === 'no-route') {
    return findingOk(name, 'Services were not tested from hosts without a default route')
  }

  if (dns === 'ok' || dns === 'off') return findingOk(name)

  return findingOk(
    name,
    `DNS was not tested from the nodes: the NetworkPolicy ${dnsNetworkPolicy} may forbid it`,
  )
}

const servicesCheck = defineCheck({
  id: 'nodes/services',
  description: 'every node runs kube-proxy, and reaches a Service and DNS',
  needs: ['node-services'],
  after: ['nodes/ready', 'dns/replicas'],
  evaluate: (cluster, _observed, { nodeServices = [], dnsPolicy: dnsNetworkPolicy }) => {
    const findings = nodes(cluster).map(({ name }) => {
      const facts = nodeServices.find(({ node }) => node === name)
      return inspectNode(name, facts, dnsNetworkPolicy)
    })

    const disabledAddons: string[] = []
    if (!hasKubeProxy(cluster)) disabledAddons.push('kube-proxy')
    if (!hasCoredns(cluster)) disabledAddons.push('DNS')

    let evidence = `${findings.length} of ${findings.length} nodes`
    if (disabledAddons.length > 0) {
      evidence += `; not enabled, and not tested: ${formatNameList(disabledAddons)}`
    }

    const evaluation = evaluateFindings(findings, 'node-cannot-reach-services', evidence)
    return withNote(evaluation, findings.find(({ text }) => text)?.text)
  },
})

export const serviceChecks: readonly Check[] = [servicesCheck]
