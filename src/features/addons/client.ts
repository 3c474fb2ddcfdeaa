import { gunzipSync, gzipSync } from 'node:zlib'
import type { CallOptions } from '../../client/http.js'
import type { KubernetesClient } from '../../client/kubernetes.js'

/** One revision of a release, as Helm 3 and 4 store it. */
export interface Release {
  revision: number
  /** Such as deployed, failed or pending-upgrade. */
  status: string
  /** The objects of the chart, without hooks and the directory crds. */
  manifest: string
  isServerSide: boolean
  isRollback: boolean
  /** Path of its Secret. */
  path: string
}

interface Stored {
  metadata: { name: string; labels: { version: string; status: string } }
  data: { release: string }
}

/** Helm encodes the compressed JSON in base64, and the API encodes it again. */
const decode = (
  data: string,
): { manifest?: string; apply_method?: string; info?: { description?: string } } =>
  JSON.parse(gunzipSync(Buffer.from(Buffer.from(data, 'base64').toString(), 'base64')).toString())

/**
 * The last revision of a release and, if it has failed, the others back to the deployed one, whose
 * objects may exist too. The last comes first. Empty if the release is not installed. Needs no
 * helm.
 */
export const findRelease = async (
  client: Pick<KubernetesClient, 'list'>,
  { name, namespace }: { name: string; namespace: string },
  call: CallOptions = {},
): Promise<Release[]> => {
  const secrets = `/api/v1/namespaces/${namespace}/secrets`
  const { items } = await client.list<Stored>(secrets, {
    ...call,
    labelSelector: `owner=helm,name=${name},status!=superseded`,
  })

  const revisions = items.map(({ metadata, data }): Release => {
    const stored = decode(data.release)
    const { version, status } = metadata.labels
    const path = `${secrets}/${metadata.name}`
    const isRollback = stored.info?.description?.startsWith('Rollback') === true

    return {
      revision: Number(version),
      status,
      manifest: stored.manifest ?? '',
      isServerSide: stored.apply_method === 'ssa',
      isRollback,
      path,
    }
  })

  revisions.sort((a, b) => b.revision - a.revision)
  if (revisions[0]?.status === 'uninstalled') return []

  return revisions.slice(
    0,
    revisions.findIndex(({ status }) => status === 'deployed') + 1 || undefined,
  )
}

/** Stores another status or manifest for a revision. */
export const amendRelease = async (
  client: Pick<KubernetesClient, 'get' | 'patch'>,
  { path, status, manifest }: Release,
): Promise<void> => {
  const stored = decode((await client.get<Stored>(path)).data.release)
  const release = gzipSync(
    JSON.stringify({ ...stored, manifest, info: { ...stored.info, status } }),
  ).toString('base64')
  await client.patch(path, { metadata: { labels: { status } }, stringData: { release } })
}
