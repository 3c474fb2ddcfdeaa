import { encryptsSecrets, hasUserEncryption } from '../../features/encryption/model.js'
import type { Cluster } from '../../model/cluster.js'
import type { Protection } from './protection.js'

const isUndecided = (cluster: Cluster): boolean =>
  cluster.security?.encryptSecrets === undefined &&
  !encryptsSecrets(cluster) &&
  !hasUserEncryption(cluster) &&
  !cluster.hosted

const switchOn = (cluster: Cluster): Cluster => ({
  ...cluster,
  security: { ...cluster.security, encryptSecrets: true },
})

export const encryption: Protection = {
  title: 'encryption of Secrets',
  line: 'spec.security.encryptSecrets: true',
  // The owner of an external etcd may read or back up its data with other tools.
  isUndecided: (cluster) => isUndecided(cluster) && !cluster.etcd.external,
  keep: (cluster, recorded) => {
    if (cluster.security?.encryptSecrets !== undefined) return cluster

    const isOn = recorded.security?.encryptSecrets === true && !hasUserEncryption(cluster)
    const losesProfile = encryptsSecrets(recorded) && isUndecided(cluster)
    return isOn || losesProfile ? switchOn(cluster) : cluster
  },
  switchOn,
}
