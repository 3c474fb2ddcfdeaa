import type { Cluster } from '../../model/cluster.js'

export const isHardened = ({ security }: Pick<Cluster, 'security'>): boolean =>
  security?.profile === 'hardened'

/**
 * The names of the flags that the cluster file sets for the API server. They win over those of the
 * profile.
 */
export const ownApiFlags = ({ extraArgs, controlPlane }: Cluster): string[] =>
  Object.keys({ ...extraArgs?.apiServer, ...controlPlane?.files?.apiServer })

export const encryptionFlag = 'encryption-provider-config'

export const hasOwnEncryption = (cluster: Cluster): boolean =>
  ownApiFlags(cluster).includes(encryptionFlag)

/** Whether quorate has the keys with which Secrets are encrypted. */
export const encryptsSecrets = (cluster: Cluster): boolean =>
  isHardened(cluster) && !hasOwnEncryption(cluster)

export const hasOwnAdmission = (cluster: Cluster): boolean =>
  ownApiFlags(cluster).includes('admission-control-config-file')

/** Whether new pods must meet the Pod Security level baseline because of the profile. */
export const enforcesBaseline = (cluster: Cluster): boolean =>
  isHardened(cluster) && !hasOwnAdmission(cluster)

/**
 * The user's flag with which the API server accepts no rule of quorate for anonymous requests. A
 * file of `controlPlane.files` can get one.
 */
export const ownAuthentication = (cluster: Cluster): string | undefined =>
  Object.keys(cluster.extraArgs?.apiServer ?? {}).find((flag) =>
    /^(authentication-config|anonymous-auth|oidc-.*)$/.test(flag),
  )
