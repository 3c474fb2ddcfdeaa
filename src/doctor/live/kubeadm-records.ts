import { hostAndPort } from '../../client/kubeconfig.js'
import type { Discovery } from '../../model/survey.js'
import type { Rule } from '../program.js'
import { addressesOf, type Known, yamlIn } from './topology.js'

/** kubeadm's ClusterConfiguration. It says what kubeadm was once told, and not what runs. */
export const kubeadmConfigOf = ({ api }: Known): ReturnType<typeof yamlIn> =>
  yamlIn(api?.configMaps['kubeadm-config']?.ClusterConfiguration)

export const recordedEndpointOf = (discovery: Known): ReturnType<typeof hostAndPort> =>
  hostAndPort(kubeadmConfigOf(discovery)?.controlPlaneEndpoint, 6443)

/** In words. Undefined if the record leads to the endpoint in use. */
export const endpointDisagreement = (discovery: Discovery): string | undefined => {
  const [recorded, used] = [recordedEndpointOf(discovery), discovery.endpoint]
  if (!recorded || !used) return undefined

  const isSameHost =
    recorded.host === used.host ||
    addressesOf(discovery, recorded.host).includes(used.address ?? '')
  if (isSameHost && recorded.port === used.port) return undefined

  return `The ConfigMap kubeadm-config has the controlPlaneEndpoint ${recorded.host}:${recorded.port}, but the cluster uses ${used.host}:${used.port}.`
}

export const outdatedEndpointRecord: Rule = {
  id: 'cluster/outdated-endpoint-record',
  title: 'kubeadm has recorded another endpoint than the one in use',
  explanation: `When the kubeconfigs of a cluster get a new endpoint, kubeadm's own record stays as it was. kubeadm reads it when a control
plane joins, and in an upgrade.`,
  *check({ discovery }) {
    const message = endpointDisagreement(discovery)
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
