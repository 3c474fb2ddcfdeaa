import { posix } from 'node:path'
import type { Mapping } from '../../../base/merge.js'
import type { Container } from '../../../client/kubernetes-container.js'
import type { PodSpec } from '../../../client/kubernetes-pod-spec.js'
import { findHostFileText } from '../../../model/discovery.js'
import { type Host, parseFlagValues, parseYamlMapping } from './draft.js'
import { type StaticPod, staticPods } from './kubeadm-defaults.js'

/** The manifest of a static pod on one machine. */
export interface Manifest {
  host: Host
  path: string
  metadata: Mapping
  spec: Mapping & Pick<PodSpec, 'volumes'> & { containers: (Container & Mapping)[] }
  /** The container that runs the component. */
  container: Container & Mapping
  flags: Record<string, string[]>
}

export const manifestPath = (pod: StaticPod): string =>
  `/etc/kubernetes/manifests/${staticPods[pod]}.yaml`

/**
 * Undefined if the machine has no such file, or the file has no container with the name that
 * kubeadm uses.
 */
export const findStaticPodManifest = (host: Host, pod: StaticPod): Manifest | undefined => {
  const path = manifestPath(pod)
  const { metadata = {}, spec } = (parseYamlMapping(findHostFileText(host, path)) ??
    {}) as Partial<Manifest>
  const container = Array.isArray(spec?.containers)
    ? spec.containers.find((candidate) => candidate?.name === staticPods[pod])
    : undefined
  if (!spec || !container) return undefined

  return {
    host,
    path,
    metadata,
    spec,
    container,
    flags: parseFlagValues([...(container.command ?? []), ...(container.args ?? [])].map(String)),
  }
}

/** The effective value of a flag: the last one on the command line. */
export const getManifestFlag = (manifest: Manifest | undefined, name: string): string | undefined =>
  manifest?.flags[name]?.at(-1)

/** Maps a path in the container to its hostPath volume and to the path on the machine. */
export const resolveHostPath = (
  { container, spec }: Manifest,
  path: string,
): { volume: string; hostPath: string } | undefined => {
  const [mount] = (container.volumeMounts ?? [])
    .filter(({ mountPath }) => !posix.relative(mountPath, path).startsWith('..'))
    .sort((a, b) => b.mountPath.length - a.mountPath.length)
  const directory = spec.volumes?.find(({ name }) => name === mount?.name)?.hostPath?.path
  if (!mount || !directory || !path.startsWith('/')) return undefined

  return {
    volume: mount.name,
    hostPath: posix.join(directory, mount.subPath ?? '', posix.relative(mount.mountPath, path)),
  }
}
