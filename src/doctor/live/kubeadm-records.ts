import { hostAndPort } from '../../client/kubeconfig.js'
import type { Survey } from '../../model/survey.js'
import type { Rule } from '../program.js'
import { addressesOf, type Known, yamlIn } from './topology.js'

/** kubeadm's ClusterConfiguration. It says what kubeadm was once told, and not what runs. */
export const kubeadmConfigOf = ({ api }: Known): ReturnType<typeof yamlIn> =>
  yamlIn(api?.configMaps['kubeadm-config']?.ClusterConfiguration)

export const recordedEndpointOf = (survey: Known): ReturnType<typeof hostAndPort> =>
  hostAndPort(kubeadmConfigOf(survey)?.controlPlaneEndpoint, 6443)

/** In words. Undefined if the record leads to the endpoint in use. */
export const endpointDisagreement = (survey: Survey): string | undefined => {
  const [recorded, used] = [recordedEndpointOf(survey), survey.endpoint]
  if (!recorded || !used) return undefined
  const isSameHost = recorded.host === used.host || addressesOf(survey, recorded.host).includes(used.address ?? '')
  if (isSameHost && recorded.port === used.port) return undefined
  return `The ConfigMap kubeadm-config has the controlPlaneEndpoint ${recorded.host}:${recorded.port}, but the cluster uses ${used.host}:${used.port}.`
}

export const outdatedEndpointRecord: Rule = {
  id: 'cluster/outdated-endpoint-record',
  title: 'kubeadm has recorded another endpoint than the one in use',
  explanation: `When the kubeconfigs of a cluster get a new endpoint, kubeadm's own record stays as it was. kubeadm reads it when a control
plane joins, and in an upgrade.`,
  *check({ survey }) {
    const message = endpointDisagreement(survey)
    if (message)
      yield {
        message,
        consequence: 'kubeadm writes the former endpoint into the next kubeconfigs that it creates.',
        correction: ['# Correct controlPlaneEndpoint:', 'kubectl -n kube-system edit configmap kubeadm-config'],
      }
  },
}
