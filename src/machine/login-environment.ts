import { endpointAddresses, podSubnets, serviceSubnets } from '../features/dual-stack/model.js'
import { type Cluster, machineSubnets, nodeLocalAddress } from '../model/cluster.js'
import { shellQuote } from './process.js'

/**
 * The hosts and subnets that a machine reaches without a proxy. curl before 7.86 does not support
 * subnets, so single addresses are listed, too.
 */
export const listNoProxyHosts = (cluster: Cluster, address: string): string[] => {
  const { dnsDomain } = cluster.network
  const etcdHosts = (cluster.etcd.external?.endpoints ?? []).map(
    (endpoint) => new URL(endpoint).hostname,
  )

  return [
    address,
    ...endpointAddresses(cluster),
    nodeLocalAddress,
    ...etcdHosts,
    ...machineSubnets(cluster),
    ...podSubnets(cluster),
    ...serviceSubnets(cluster),
    '.svc',
    `.${dnsDomain}`,
  ]
}

/**
 * Shell commands that precede each script, on its first line. They correct two host settings that a
 * script inherits from the login:
 * - With a strict umask, only root could enter the directories that a script creates, such as
 *   /opt/cni.
 * - A proxy from /etc/environment would receive curl's requests to the cluster. kubeadm copies it
 *   into the static pods, whose requests for etcd, kubelets and webhooks would go there, too. It
 *   stays for all other hosts, such as an identity provider.
 */
export const renderScriptPrelude = (noProxyHosts: readonly string[] = []): string => {
  const hosts = shellQuote(['localhost', '127.0.0.1', ...noProxyHosts].join(','))
  const proxies = '$http_proxy$https_proxy$all_proxy$HTTP_PROXY$HTTPS_PROXY$ALL_PROXY'

  // curl accepts `*` only as the whole list.
  const keepWildcard = 'case ,$no_proxy,$NO_PROXY, in *,\\*,*) no_proxy=\\* ;; *)'
  const mergeLists = `no_proxy=$(echo "$no_proxy,$NO_PROXY,"${hosts} | tr , '\\n' | awk 'NF && !seen[$0]++' | paste -sd ,)`
  return `umask 022; [ -z "${proxies}" ] || { ${keepWildcard} ${mergeLists} ;; esac; export no_proxy NO_PROXY="$no_proxy"; }; `
}
