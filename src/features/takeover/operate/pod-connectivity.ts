import { guestScript } from '../../../machine/guest-script.js'
import {
  controlPlanes,
  hasVirtualIp,
  isSameApiEndpoint,
  podsUseBalancer,
} from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { apiServerPort } from '../../../render/endpoint.js'
import { keptMachines } from '../model.js'
import { isTakeoverUnfinished } from './record.js'

/**
 * Refuses the takeover if pods reach an API server but not the virtual IP, where the `kubernetes`
 * Service will send them. If their network plugin does not masquerade, a load balancer that is not
 * a node may have no route back to them. A NetworkPolicy can stop any one pod, so a node fails only
 * if none of its pods gets through.
 */
export const validatePodConnectivity = async ({
  baseline: { cluster, files: recordedSpecs, takeover, owners: hostIdentities },
  target: { fleet },
}: ChangeContext): Promise<Problem[]> => {
  const { endpoint } = cluster
  const [running] = recordedSpecs
  const [server] = controlPlanes(cluster)

  const virtualIpExists =
    running !== undefined && hasVirtualIp(running) && isSameApiEndpoint(running.endpoint, endpoint)
  if (!isTakeoverUnfinished(takeover) || !podsUseBalancer(cluster) || !virtualIpExists || !server) {
    return []
  }

  const script = guestScript('steps/pods-reach.sh', {
    endpoint: `${endpoint.address}/${endpoint.port}`,
    server: `${server.address}/${apiServerPort}`,
  })
  const testedNodes = keptMachines(cluster).filter(({ name }) => hostIdentities.has(name))
  const responses = await Promise.all(
    testedNodes.map(({ name }) => fleet.machine(name).sh(script, { timeoutMs: 60_000 })),
  )
  const cutOffNodes = testedNodes.filter(
    (_, i) => responses[i]?.stdout.includes('server') && !responses[i]?.stdout.includes('endpoint'),
  )

  return cutOffNodes.length > 0
    ? [
        problem('pods-cannot-reach-endpoint', {
          nodes: cutOffNodes.map(({ name }) => name).join(', '),
          address: endpoint.address,
        }),
      ]
    : []
}
