import { isDeepStrictEqual } from 'node:util'
import { mapFewAtOnce } from '../../base/few-at-once.js'
import type { Release } from '../../client/helm-release.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import { manifestObjects } from '../../config/manifest.js'
import type { Cluster } from '../../model/cluster.js'
import type { Difference, Loss } from '../../model/plan.js'
import { findObject } from '../edits/managed-objects.js'
import { nameOf, objectLines } from '../edits/object-record.js'
import { removalLosses } from './losses.js'

/** The releases that quorate has installed. */
export const releasesRecord = { namespace: 'kube-system', name: 'quorate-addons-charts' }

/** The objects of a rendered chart. Those of kinds without a namespace get one too, which the client ignores. */
export const objectsIn = (manifest: string, namespace: string): KubernetesObject[] =>
  /^[^#\n]*\bkind\b/m.test(manifest)
    ? manifestObjects(manifest).map((object) => ({
        ...object,
        metadata: { ...object.metadata, namespace: object.metadata.namespace || namespace },
      }))
    : []

/** The objects that these revisions may have created. */
export const objectsOf = (revisions: readonly Release[], namespace: string): KubernetesObject[] => [
  ...new Map(
    revisions
      .toReversed()
      .flatMap(({ manifest }) => objectsIn(manifest, namespace))
      .map((object) => [nameOf(object), object]),
  ).values(),
]

/** The first object of a release that somebody has deleted. Jobs and pods end by themselves. */
export const firstDeleted = async (client: KubernetesClient, objects: readonly KubernetesObject[]): Promise<string | undefined> => {
  const lasting = objects.filter(({ kind }) => kind !== 'Job' && kind !== 'Pod')
  return (await mapFewAtOnce(lasting, 8, async (object) => ((await findObject(client, object)) ? undefined : nameOf(object)))).find(Boolean)
}

const isKept = ({ metadata }: KubernetesObject): boolean => metadata.annotations?.['helm.sh/resource-policy'] === 'keep'

/** What helm does to get from one set of objects to the other. `showsLines` is false if a secret can be anywhere in them. */
export const changeOf = async (
  client: KubernetesClient,
  cluster: Cluster,
  { from, to, showsLines }: { from: readonly KubernetesObject[]; to: readonly KubernetesObject[] | undefined; showsLines: boolean },
): Promise<{ differences: Difference[]; losses: Loss[] }> => {
  const before = new Map(from.map((object) => [nameOf(object), object]))
  const changed = (to ?? []).flatMap((object): Difference[] => {
    const [of, previous] = [nameOf(object), before.get(nameOf(object))]
    if (!previous) return [{ of, action: 'create', lines: [] }]
    return isDeepStrictEqual(previous, object) ? [] : [{ of, action: 'update', lines: showsLines ? objectLines(previous, object) : [] }]
  })
  const names = new Set(to?.map(nameOf))
  const found = await mapFewAtOnce(
    from.filter((object) => !names.has(nameOf(object))),
    8,
    async (object) => {
      const live = await findObject(client, object)
      // An upgrade reads the annotation from the live object, an uninstallation from the stored manifest.
      return live && !isKept(to ? live : object) ? [live] : []
    },
  )
  const leaving = found.flat()
  const keep = (): string => 'first apply the chart with the annotation helm.sh/resource-policy: keep on it'
  return {
    differences: [...changed, ...leaving.map((object): Difference => ({ of: nameOf(object), action: 'delete', lines: [] }))],
    losses: await removalLosses(client, cluster, leaving, keep),
  }
}
