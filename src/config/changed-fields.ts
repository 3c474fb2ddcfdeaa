import { isDeepStrictEqual } from 'node:util'
import { parse } from 'yaml'
import { isMapping } from '../base/merge.js'
import type { Cluster } from '../model/cluster.js'
import { toYaml } from './to-yaml.js'

const pathsOf = (path: string, from: unknown, to: unknown): string[] => {
  if (isDeepStrictEqual(from, to)) return []
  if (!isMapping(from) || !isMapping(to)) return [path]

  return Object.keys({ ...from, ...to }).flatMap((key) =>
    pathsOf(`${path}.${key}`, from[key], to[key]),
  )
}

/**
 * Without the user's add-ons, whose content is not in the cluster file, and without logins, which
 * change no machine.
 */
const specOf = (cluster: Cluster): object => {
  const { spec } = parse(toYaml(cluster)) as { spec: Pick<Cluster, 'machines' | 'addons'> }
  return {
    ...spec,
    addons: { ...spec.addons, manifests: undefined, charts: undefined, timeoutSeconds: undefined },
    machines: Object.fromEntries(
      spec.machines.map(({ name, ssh: _, ...machine }) => [name, machine]),
    ),
  }
}

/**
 * The fields in which two clusters differ, such as `spec.machines.w-1.zone`, and the files of
 * theirs with another content. No values, which can be secret.
 */
export const changedFields = (from: Cluster, to: Cluster): string[] => {
  const kubernetesVersion = (to.versionByDefault ? from : to).kubernetesVersion
  const files = Object.entries(to.localFiles ?? {}).filter(
    ([path, content]) => !isDeepStrictEqual(content, from.localFiles?.[path] ?? content),
  )

  return [
    ...pathsOf('spec', specOf(from), specOf({ ...to, kubernetesVersion })),
    ...files.map(([path]) => path),
  ]
}
