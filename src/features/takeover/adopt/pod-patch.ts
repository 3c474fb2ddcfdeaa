import { isDeepStrictEqual } from 'node:util'
import type { Mapping } from '../../../base/merge.js'
import { redactedValue } from '../../../model/discovery.js'
import { compact, type Draft, isSecret, withoutDefaults } from './draft.js'
import { isKubeadmVolume, kubeadmFields, type StaticPod } from './kubeadm-defaults.js'
import type { Manifest } from './manifest.js'

/** Fields that follow from the flags and the version, or that are compared separately. */
const derivedFields =
  /^(metadata\.annotations\.kubeadm\.kubernetes\.io\/.*|spec\.(containers|volumes)|container\.(name|image|imagePullPolicy|command|args|ports|volumeMounts|\w+Probe\.httpGet\.(host|port)))$/

/**
 * Returns the user's changes to a static pod, other than flags, as a strategic merge patch. Omits
 * `replacedVolumes`, for which quorate mounts its own.
 */
export const buildUserPatch = (
  draft: Draft,
  pod: StaticPod,
  manifest: Manifest,
  replacedVolumes: ReadonlySet<string>,
): Mapping | undefined => {
  const { host, path, metadata, spec, container } = manifest
  const refuse = (description: string, hint: string): void =>
    void draft.obstacles.push({ machine: host.name, what: `${path} ${description}`, next: hint })

  for (const { name, value = '' } of spec.containers.flatMap(({ env = [] }) => env)) {
    if (isSecret(name, String(value)) || String(value).includes(redactedValue)) {
      refuse(
        `has a secret in the variable ${name}, and a cluster file contains none`,
        'remove it. For a proxy with a login, set spec.proxy with apiServer: true after quorate adopt',
      )
    }
  }

  for (const probe of ['livenessProbe', 'readinessProbe', 'startupProbe']) {
    if (container[probe] && !(container[probe] as Mapping).httpGet) {
      refuse(`has a ${probe} without httpGet`, "restore kubeadm's probe")
    }
  }

  const dataDirectory = spec.volumes?.find(({ name }) => name === 'etcd-data')?.hostPath?.path
  if (pod === 'etcd' && dataDirectory !== '/var/lib/etcd') {
    refuse(
      `has its data in ${dataDirectory ?? 'another volume'}, and quorate needs it in /var/lib/etcd`,
      'mount that directory at /var/lib/etcd, and name it in the manifest',
    )
  }

  const defaultFields = kubeadmFields(pod)
  const isDefault = (field: string, value: unknown): boolean =>
    derivedFields.test(field) || isDeepStrictEqual(defaultFields[field], value)

  const userFields = withoutDefaults({ metadata, spec, container }, isDefault) as Record<
    string,
    Mapping | undefined
  >
  const isUserVolume = ({ name }: { name: string }): boolean =>
    !isKubeadmVolume(name) && !replacedVolumes.has(name)

  const mainContainer = compact({
    ...userFields.container,
    ...compact({ volumeMounts: container.volumeMounts?.filter(isUserVolume) }),
  })
  const containers = [
    ...(mainContainer ? [{ name: container.name, ...mainContainer }] : []),
    ...spec.containers.filter((candidate) => candidate !== container),
  ]

  return compact({
    metadata: userFields.metadata,
    spec: compact({ ...userFields.spec, containers, volumes: spec.volumes?.filter(isUserVolume) }),
  })
}
