import { type Cluster, controlPlanes } from '../../../model/cluster.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { hasUserEncryption } from '../model.js'
import { findUnwritableSecret } from '../steps/rewrite-secrets.js'

/** Why a cluster that exists must not get encryption unasked, as a clause. */
export const findEncryptionObstacle = async (
  { baseline, session }: ChangeContext,
  desired: Cluster,
): Promise<string | undefined> => {
  if ([desired, ...baseline.files].some((cluster) => controlPlanes(cluster).length < 2)) {
    return 'it restarts the only API server'
  }
  if (baseline.files.some(hasUserEncryption)) return 'your own encryption is still in use'

  const secret = await findUnwritableSecret((await session()).ctx)
  return secret && `the API server does not accept an update of the Secret ${secret}`
}
