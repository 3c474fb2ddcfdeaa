// Reads and edits Helm releases directly in the Secrets where Helm stores them.

import { gunzipSync, gzipSync } from 'node:zlib'
import type { CallOptions } from '../../client/http-message.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import type { Secret } from '../../client/kubernetes-config.js'

/** One revision of a release, as Helm 3 and 4 store it. */
export interface Release {
  revision: number
  /** Such as deployed, failed or pending-upgrade. */
  status: string
  /** The chart's objects, without hooks and the crds/ directory. */
  manifest: string
  isServerSide: boolean
  isRollback: boolean
  /** The API path of the Secret that stores the revision. */
  path: string
}

/** Helm always sets these labels and this key. */
type ReleaseSecret = Secret & {
  metadata: { labels: { version: string; status: string } }
  data: { release: string }
}

interface StoredRelease {
  name?: string
  namespace?: string
  manifest?: string
  apply_method?: string
  info?: { description?: string }
  /** The user's values. */
  config?: object
  chart?: {
    metadata?: { dependencies?: object[] }
    values?: object
    templates?: { data?: string }[]
    files?: { data?: string }[]
  }
}

/** Helm encodes the compressed JSON in base64, and the API encodes it again. */
const decodeRelease = (data: string): StoredRelease =>
  JSON.parse(gunzipSync(Buffer.from(Buffer.from(data, 'base64').toString(), 'base64')).toString())

/**
 * Reads a release from its Secrets, without running helm. Returns the latest revision first. If
 * that has failed, the earlier ones back to the deployed revision follow, because their objects may
 * exist too. Empty if the release is not installed.
 */
export const findRelease = async (
  client: Pick<KubernetesClient, 'list'>,
  { name, namespace }: { name: string; namespace: string },
  call: CallOptions = {},
): Promise<Release[]> => {
  const secretsPath = `/api/v1/namespaces/${namespace}/secrets`
  const { items } = await client.list<ReleaseSecret>(secretsPath, {
    ...call,
    labelSelector: `owner=helm,name=${name},status!=superseded`,
  })

  const revisions = items.map(({ metadata, data }): Release => {
    const stored = decodeRelease(data.release)
    const { version, status } = metadata.labels
    const path = `${secretsPath}/${metadata.name}`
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

  const deployedIndex = revisions.findIndex(({ status }) => status === 'deployed')
  return deployedIndex === -1 ? revisions : revisions.slice(0, deployedIndex + 1)
}

/** Overwrites the stored status and manifest of a revision. */
export const amendRelease = async (
  client: Pick<KubernetesClient, 'get' | 'patch'>,
  { path, status, manifest }: Release,
): Promise<void> => {
  const stored = decodeRelease((await client.get<ReleaseSecret>(path)).data.release)
  const release = gzipSync(
    JSON.stringify({ ...stored, manifest, info: { ...stored.info, status } }),
  ).toString('base64')
  await client.patch(path, { metadata: { labels: { status } }, stringData: { release } })
}

/** What Helm has stored of the sources from which it rendered a revision. */
export interface ReleaseSource {
  templates: string[]
  /** The values, the other files of the chart, and the names of the chart and the release. */
  inputs: string[]
  /** Helm does not store the templates of subcharts. */
  hasSubcharts: boolean
}

const listTexts = (value: unknown): string[] =>
  typeof value === 'object' && value !== null
    ? Object.entries(value).flatMap(([key, entry]) => [key, ...listTexts(entry)])
    : [String(value)]

export const readReleaseSource = async (
  client: Pick<KubernetesClient, 'get'>,
  { path }: Release,
): Promise<ReleaseSource> => {
  const stored = decodeRelease((await client.get<ReleaseSecret>(path)).data.release)
  const { name, namespace, config, chart = {}, manifest = '' } = stored

  const decodeFiles = (files: { data?: string }[] | undefined): string[] =>
    (files ?? []).map(({ data }) => Buffer.from(data ?? '', 'base64').toString())

  return {
    templates: decodeFiles(chart.templates),
    inputs: [
      ...listTexts([name, namespace, config, chart.values, chart.metadata]),
      ...decodeFiles(chart.files),
    ],
    hasSubcharts:
      Boolean(chart.metadata?.dependencies?.length) || /^# Source: [^/]+\/charts\//m.test(manifest),
  }
}
