// Preconditions for `Check.requires`. They can be unmet only in an observed cluster, one that
// quorate did not build. The check is then shown as not applicable, with the reason given here.

import { balancers } from '../model/cluster.js'
import { type Condition, hasLogin, requiresManagedCluster } from '../model/condition.js'

export const needsClusterFile = requiresManagedCluster('there is no cluster file to compare with')
export const needsTestPods = requiresManagedCluster("it needs quorate's test pods")
export const needsManagedFiles = requiresManagedCluster(
  'it needs the files, units and objects that quorate installs',
)
/** For checks that find configuration mistakes, which do not make an observed cluster unhealthy. */
export const needsManagedConfiguration = requiresManagedCluster(
  'quorate doctor inspects this configuration',
)

export const needsBalancerLogins: Condition = {
  isMet: (cluster) => balancers(cluster).every(({ name }) => hasLogin(cluster, name)),
  unmetReason: 'quorate cannot log in to every balancer',
}

export const needsBackendStates: Condition = {
  isMet: ({ observed }) =>
    Object.values(observed?.machines ?? {}).every(
      ({ proxy }) => !proxy || (proxy.socket && proxy.check && proxy.backend),
    ),
  unmetReason: 'haproxy has no stats socket, or does not check the API servers',
}
