// Which parts of the hardened security profile apply. The user's own flags replace single parts.

import type { Cluster } from '../../model/cluster.js'

export const isHardened = ({ security }: Pick<Cluster, 'security'>): boolean =>
  security?.profile === 'hardened'

/** The names of the API server flags that the cluster file sets. They override the profile's. */
export const listUserApiServerFlags = ({ extraArgs, controlPlane }: Cluster): string[] =>
  Object.keys({ ...extraArgs?.apiServer, ...controlPlane?.files?.apiServer })

export const hasUserAdmission = (cluster: Cluster): boolean =>
  listUserApiServerFlags(cluster).includes('admission-control-config-file')

/** Whether new pods must meet the Pod Security level baseline because of the profile. */
export const enforcesBaseline = (cluster: Cluster): boolean =>
  isHardened(cluster) && !hasUserAdmission(cluster)

/**
 * Finds a flag in `extraArgs` that rules out quorate's restriction of anonymous requests. A
 * configuration in `controlPlane.files` does not count, because the restriction can be added to it.
 */
export const findUserAuthenticationFlag = (cluster: Cluster): string | undefined =>
  Object.keys(cluster.extraArgs?.apiServer ?? {}).find((flag) =>
    /^(authentication-config|anonymous-auth|oidc-.*)$/.test(flag),
  )
