import type { Cluster } from '../../model/cluster.js'
import type { Protection } from './protection.js'

const isUndecided = ({ addons, network }: Cluster): boolean =>
  network.plugin.kind === 'routed' && addons?.networkPolicies === undefined

const withSetting = (cluster: Cluster, networkPolicies: true | 'reject'): Cluster => ({
  ...cluster,
  addons: { ...cluster.addons, networkPolicies },
})

export const networkPolicies: Protection = {
  title: 'enforcement or rejection of NetworkPolicies',
  line: 'spec.addons.networkPolicies: true',
  isUndecided,
  keep: (cluster, recorded) => {
    const setting = recorded.addons?.networkPolicies
    return setting && isUndecided(cluster) ? withSetting(cluster, setting) : cluster
  },
  switchOn: (cluster) => withSetting(cluster, true),
}
