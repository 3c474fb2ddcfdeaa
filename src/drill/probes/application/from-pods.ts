import { type Cluster, type MachineSpec, workers } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'
import { fromProbePod } from '../samplers/in-cluster.js'
import { onNodeScript, type Query } from '../samplers/in-cluster-script.js'
import type { Agent } from '../samplers/request-agents.js'
import type { Probe } from './probe.js'

/**
 * Enough that a fault leaves one, and few enough that the application hardly notices their
 * requests.
 */
const mostSenders = 3

/** Workers of different zones come first. */
const sendersOf = (cluster: Cluster): MachineSpec[] => {
  const all = workers(withLogins(cluster))
  const firstOfZone = all.filter(
    (machine) => all.find(({ zone }) => zone === machine.zone) === machine,
  )

  return [...new Set([...firstOfZone, ...all])].slice(0, mostSenders)
}

/** The request for a probe. Without bytes to send, a connection is the success. */
export const queryOf = (
  { protocol, port, authority, path }: Probe,
  address: string,
  key: string,
  intervalMs: number,
): Query => ({
  key,
  intervalMs,
  protocol: 'tcp',
  address,
  port,
  send: Buffer.from(
    protocol === 'tcp'
      ? ''
      : `GET ${path} HTTP/1.1\r\nHost: ${authority}\r\nUser-Agent: quorate\r\nConnection: close\r\n\r\n`,
  ),
  expect: '^HTTP/1\\.[01] [23]\\d\\d',
})

/**
 * Agents that send requests to the cluster IPs of Services, as other pods do. Without test pods,
 * they send from the workers.
 */
export const serviceAgents = (
  cluster: Cluster,
  probes: readonly (Probe & { clusterIp: string })[],
  intervalMs: number,
): Agent[] => {
  if (probes.length === 0) return []

  const keyOf = (position: number): string => `application${position}`
  const script = (cluster.observed ? onNodeScript : fromProbePod)(
    probes.map((probe, i) => queryOf(probe, probe.clusterIp, keyOf(i), intervalMs)),
  )
  const classes = probes.map(({ url }, i) => ({ key: keyOf(i), probe: url, intervalMs }))

  return sendersOf(cluster).map(({ name }) => ({ machine: name, classes, script: () => script }))
}
