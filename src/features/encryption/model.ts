// Who encrypts the Secrets of a cluster: quorate, its owner, or nobody.

import type { Cluster } from '../../model/cluster.js'
import { isHardened, listUserApiServerFlags } from '../hardening/model.js'

export const encryptionFlag = 'encryption-provider-config'

export const hasUserEncryption = (cluster: Cluster): boolean =>
  listUserApiServerFlags(cluster).includes(encryptionFlag)

/** Whether Secrets are encrypted with keys that quorate manages. */
export const encryptsSecrets = (cluster: Cluster): boolean =>
  (cluster.security?.encryptSecrets ?? isHardened(cluster)) && !hasUserEncryption(cluster)
