import { isIP } from 'node:net'
import { parseAddress } from '../../../base/ipv4.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Service } from '../../../client/kubernetes-network.js'

const servesDns = ({ spec }: Service): boolean =>
  isIP(spec?.clusterIP ?? '') !== 0 &&
  spec?.ports?.some(({ port, protocol }) => port === 53 && protocol === 'UDP') === true

/**
 * Finds the DNS Service of the cluster, whatever its name. By convention it has the tenth address
 * of the range whose first is `apiAddress`, or the label of kube-dns. Otherwise it must be the only
 * one with the port of DNS, because an application can be a name server too.
 */
export const findDnsService = async (
  client: KubernetesClient,
  apiAddress: string | undefined,
): Promise<Service | undefined> => {
  const { items } = await client.list<Service>('/api/v1/services')
  const candidates = items.filter(servesDns)

  const first = parseAddress(apiAddress ?? '')
  const hasTenthAddress = ({ spec }: Service): boolean =>
    first !== undefined && parseAddress(spec?.clusterIP ?? '') === first + 9

  return (
    candidates.find(hasTenthAddress) ??
    candidates.find(({ metadata }) => metadata.labels?.['k8s-app'] === 'kube-dns') ??
    (candidates.length === 1 ? candidates[0] : undefined)
  )
}
