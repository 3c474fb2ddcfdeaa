// Reads the kubeadm-config ConfigMap, and reports a controlPlaneEndpoint there that is out of date.

import { parseHostAndPort } from '../../client/kubeconfig.js'
import type { Discovery } from '../../model/discovery.js'
import type { Rule } from '../analyzer.js'
import { type DiscoveredTopology, getResolvedAddresses, parseYamlOrUndefined } from './topology.js'

/** The ClusterConfiguration stored in kubeadm-config. It may differ from what actually runs. */
export const getKubeadmClusterConfig = ({
  api,
}: DiscoveredTopology): ReturnType<typeof parseYamlOrUndefined> =>
  parseYamlOrUndefined(api?.configMaps['kubeadm-config']?.ClusterConfiguration)

export const getRecordedEndpoint = (
  discovery: DiscoveredTopology,
): ReturnType<typeof parseHostAndPort> =>
  parseHostAndPort(getKubeadmClusterConfig(discovery)?.controlPlaneEndpoint, 6443)

/** Describes how kubeadm's recorded endpoint differs from the one in use, if it does. */
export const describeEndpointMismatch = (discovery: Discovery): string | undefined => {
  const recordedEndpoint = getRecordedEndpoint(discovery)
  const actualEndpoint = discovery.endpoint
  if (!recordedEndpoint || !actualEndpoint) return undefined

  const isSameHost =
    recordedEndpoint.host === actualEndpoint.host ||
    getResolvedAddresses(discovery, recordedEndpoint.host).includes(actualEndpoint.address ?? '')
  if (isSameHost && recordedEndpoint.port === actualEndpoint.port) return undefined

  return `The ConfigMap kubeadm-config has the controlPlaneEndpoint ${recordedEndpoint.host}:${recordedEndpoint.port}, but the cluster uses ${actualEndpoint.host}:${actualEndpoint.port}.`
}

export const outdatedEndpointRecord: Rule = {
  id: 'cluster/outdated-endpoint-record',
  title: 'kubeadm has recorded a different endpoint from the one in use',
  explanation: `When the kubeconfigs of a cluster get a new endpoint, kubeadm's own record stays as it was. kubeadm reads it when a control
plane joins, and in an upgrade.`,
  *check({ discovery }) {
    const message = describeEndpointMismatch(discovery)
    if (message) {
      yield {
        message,
        consequence:
          'kubeadm writes the previous endpoint into the next kubeconfigs that it creates.',
        correction: [
          '# Correct controlPlaneEndpoint:',
          'kubectl -n kube-system edit configmap kubeadm-config',
        ],
      }
    }
  },
}
