// Doctor rules for Pacemaker quorum and fencing settings that can leave the API's virtual IP on no
// node, or on several.

import { locateLine, type Rule } from '../analyzer.js'
import { getClusterProperty, selectTags } from './cib.js'
import {
  type ApiCluster,
  canFence,
  getFencingOption,
  isFencingEnabled,
  listApiClusters,
} from './clusters.js'

export const holderLossOutages = [{ fault: 'holder-power', span: 'until repaired' }] as const

const splitBrainConsequence =
  'If the nodes cannot hear each other, several hold the address, and connections to it break.'

const thirdNodeAdvice =
  '# Add a third node, or a quorum device (corosync-qdevice), and remove two_node.'

const hasFencing = ({ config }: ApiCluster): boolean => isFencingEnabled(config) && canFence(config)

const ignoresQuorum = ({ config }: ApiCluster): boolean =>
  getClusterProperty(config, 'no-quorum-policy')?.text.toLowerCase() === 'ignore'

const twoNodes: Rule = {
  id: 'pacemaker/two-nodes',
  title: 'Two nodes cannot form a majority',
  explanation: `One of two nodes is not a majority, so Pacemaker stops the address when the other node fails. With two_node, Corosync lets each
node continue alone. That relies on fencing: without it, both nodes take the address when the network between them fails.
This rule needs both corosync.conf and cib.xml.`,
  *check(site) {
    for (const cluster of listApiClusters(site)) {
      if (!cluster.corosync) continue

      const { file, config } = cluster.corosync
      const votes = config.members.map((member) => member.votes).filter((count) => count > 0)
      if (votes.length !== 2 || config.values.has('quorum.device')) continue

      const twoNode = config.values.get('quorum.two_node')
      const isTwoNodeMode = Number.parseInt(twoNode?.text ?? '0', 10) !== 0
      if (twoNode && isTwoNodeMode && !hasFencing(cluster)) {
        yield {
          ...locateLine(file, twoNode.line),
          message: 'Each of the two nodes may continue alone, and neither can fence the other.',
          consequence: splitBrainConsequence,
          correction: [thirdNodeAdvice],
        }
      } else if (!isTwoNodeMode && !ignoresQuorum(cluster)) {
        yield {
          ...locateLine(file, config.values.get('nodelist')?.line ?? 1),
          message: 'The cluster has two nodes, and the loss of one can end its majority.',
          consequence:
            'The other node then does not take the address, and the API is down until the first is back.',
          outages: holderLossOutages,
          correction: [thirdNodeAdvice],
        }
      }
    }
  },
}

const quorumIgnored: Rule = {
  id: 'pacemaker/quorum-ignored',
  title: 'Nodes without a majority keep the address',
  explanation: `Many guides set no-quorum-policy=ignore so that one of two nodes can continue. A node that is cut off then starts or keeps the
address, while the others do the same. Only two nodes that fence each other are safe with it.`,
  *check(site) {
    for (const cluster of listApiClusters(site)) {
      const { file, config, corosync } = cluster
      const nodeCount = corosync?.config.members.length || config.nodes.length
      if (!ignoresQuorum(cluster) || (nodeCount <= 2 && hasFencing(cluster))) continue

      yield {
        ...locateLine(file, getClusterProperty(config, 'no-quorum-policy')?.line ?? 1),
        message: 'Pacemaker runs the address also on nodes that have no majority.',
        consequence: hasFencing(cluster)
          ? 'A node that is cut off can fence the nodes that work.'
          : splitBrainConsequence,
        correction: [
          ...(nodeCount < 3 ? [thirdNodeAdvice] : []),
          'crm_attribute --name no-quorum-policy --update stop',
        ],
      }
    }
  },
}

const noFenceDevice: Rule = {
  id: 'pacemaker/no-fence-device',
  title: 'Fencing is on, but there is no fence device',
  explanation: `Fencing is on by default. Pacemaker then starts no resource until it has a fence device or a watchdog.`,
  *check(site) {
    for (const { file, config } of listApiClusters(site)) {
      if (isFencingEnabled(config) && !canFence(config)) {
        yield {
          ...locateLine(
            file,
            (getFencingOption(config) ?? selectTags(config.configuration, 'crm_config')[0])?.line ??
              1,
          ),
          message: 'Fencing is on, and the cluster has no fence device.',
          consequence:
            'Pacemaker does not start the address. If a node still has it and fails, the API is down until somebody logs in.',
          outages: holderLossOutages,
          correction: [
            '# Add a fence device. With three or more nodes that share no data, you can turn fencing off instead:',
            'crm_attribute --name stonith-enabled --update false',
          ],
        }
      }
    }
  },
}

export const quorumRules: readonly Rule[] = [twoNodes, quorumIgnored, noFenceDevice]
