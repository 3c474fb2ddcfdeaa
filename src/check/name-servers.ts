// Health checks of the name servers in the resolv.conf of pods. The kubelet writes that file once,
// when a pod starts, so running pods say nothing about new ones, nor hosts about running pods.

import { type Cluster, nodes } from '../model/cluster.js'
import { formatHint } from '../model/hint-context.js'
import {
  describeResponses,
  findSwitchObstacle,
  isAnswer,
  isChanged,
  isResponse,
  type NameServerChange,
} from '../model/name-servers.js'
import { hasCoredns } from '../model/node.js'
import type { NodeDnsFacts } from '../observe/dns-facts.js'
import { hasKnownDns } from '../render/cluster-dns.js'
import {
  type Check,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
  withNote,
} from './check.js'
import { needsManagedFiles } from './requirements.js'

const noteHiddenNodes = (evaluation: Evaluation, facts: readonly NodeDnsFacts[]): Evaluation => {
  const names = facts.filter(({ isHidden }) => isHidden).map(({ node }) => node)
  const note = `name servers were not checked on ${formatNameList(names)}: the kubelet does not serve /configz`
  return withNote(evaluation, names.length > 0 ? note : undefined)
}

const inspectReplica = (node: string, change: NameServerChange): Finding<{ next: string }> => {
  if (!isChanged(change)) return findingOk(node)

  const { current, next, file, responses = {} } = change
  const obstacle = findSwitchObstacle(change)
  const text = `forwards to ${describeResponses(current, responses)}, but ${obstacle ?? `a new replica would use ${next.join(', ')}`}`
  const advice = obstacle
    ? `repair that name server, or correct ${file || 'resolvConf'} on ${node}; then run {apply}`
    : '{apply}'

  return findingFailed(node, text, { data: { next: formatHint(advice) } })
}

const hasWorkingServers = ({ current, responses }: NameServerChange): boolean =>
  !responses || current.every((server) => isAnswer(responses[server]))

const upstreamsCheck = defineCheck({
  id: 'dns/upstreams',
  description: 'every CoreDNS replica has the name servers that a new one would get',
  needs: ['name-servers'],
  isAdvisory: true,
  applies: hasCoredns,
  requires: [needsManagedFiles],
  evaluate: (_cluster, _observed, { nameServers }) => {
    if (!nameServers) return checkUnknown('the name servers were not read')

    const findings = nameServers.flatMap(({ node, replicas }) =>
      'error' in replicas
        ? [findingUnknown(node, replicas.error)]
        : replicas.map((replica) => inspectReplica(node, replica)),
    )
    if (findings.length === 0) {
      return noteHiddenNodes(
        checkPassed('no replica that forwards to its resolv.conf'),
        nameServers,
      )
    }

    const changes = nameServers.flatMap(({ replicas }) => ('error' in replicas ? [] : replicas))
    const evaluation = evaluateFindings(
      findings,
      'coredns-name-servers-differ',
      formatNameList([...new Set(changes.flatMap(({ current }) => current))]),
      changes.every(hasWorkingServers) ? 'warning' : 'error',
    )

    if (evaluation.verdict === 'False') return { ...evaluation, hasOwnRepair: true }
    return noteHiddenNodes(evaluation, nameServers)
  },
})

const inspectNode = (cluster: Cluster, name: string, facts: NodeDnsFacts | undefined): Finding => {
  if (!facts) return findingUnknown(name)
  if (facts.clusterDns === 'not-queried') return findingOk(name)
  if ('error' in facts.clusterDns) return findingUnknown(name, facts.clusterDns.error)

  // A resolver takes the first answer. The user's own DNS need not know the names of Services.
  const { servers, responses, excuse } = facts.clusterDns
  const isFinal = hasCoredns(cluster) ? isAnswer : isResponse
  const answering = servers.find((server) => isFinal(responses[server]))
  if (answering && (!hasCoredns(cluster) || responses[answering] === 'NOERROR')) {
    const skipped = describeResponses(servers.slice(0, servers.indexOf(answering)), responses)
    return findingOk(name, skipped && `pods on ${name} first try ${skipped}`)
  }

  if (excuse) return findingOk(name, `clusterDNS was not tested from ${name}: ${excuse}`)
  return findingFailed(name, describeResponses(servers, responses))
}

const clusterDnsCheck = defineCheck({
  id: 'dns/nodes',
  description: 'every node reaches the name server that its new pods get',
  needs: ['name-servers'],
  isAdvisory: true,
  applies: hasKnownDns,
  requires: [needsManagedFiles],
  evaluate: (cluster, _observed, { nameServers = [] }) => {
    const findings = nodes(cluster).map(({ name }) =>
      inspectNode(
        cluster,
        name,
        nameServers.find(({ node }) => node === name),
      ),
    )

    const testedCount = nameServers.filter(({ clusterDns }) => clusterDns !== 'not-queried').length
    const evidence =
      testedCount > 0 ? `${testedCount} with their own clusterDNS` : 'none has its own clusterDNS'
    const evaluation = evaluateFindings(findings, 'pods-have-no-name-server', evidence)

    const note = findings.find(({ text }) => text)?.text
    return noteHiddenNodes(withNote(evaluation, note), nameServers)
  },
})

export const nameServerChecks: readonly Check[] = [upstreamsCheck, clusterDnsCheck]
