import { isDeepStrictEqual } from 'node:util'
import type { Mapping } from '../../../base/merge.js'
import { hiddenValue } from '../../../model/survey.js'
import { compact, type Draft, isSecret, withoutDefaults } from './draft.js'
import { isKubeadmVolume, kubeadmFields, type StaticPod } from './kubeadm-defaults.js'
import type { Manifest } from './manifest.js'

/** These follow from the flags and from the version, or have their own comparison. */
const derived =
  /^(metadata\.annotations\.kubeadm\.kubernetes\.io\/.*|spec\.(containers|volumes)|container\.(name|image|imagePullPolicy|command|args|ports|volumeMounts|\w+Probe\.httpGet\.(host|port)))$/

/**
 * What the owner has changed in a static pod besides its flags, as a strategic merge patch.
 * `replaced`: volumes for which quorate has its own.
 */
export const ownersPatch = (
  draft: Draft,
  pod: StaticPod,
  manifest: Manifest,
  replaced: ReadonlySet<string>,
): Mapping | undefined => {
  const { host, path, metadata, spec, container } = manifest
  const refuse = (what: string, next: string): void =>
    void draft.obstacles.push({ machine: host.name, what: `${path} ${what}`, next })

  for (const { name, value = '' } of spec.containers.flatMap(({ env = [] }) => env)) {
    if (isSecret(name, String(value)) || String(value).includes(hiddenValue)) {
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

  const data = spec.volumes?.find(({ name }) => name === 'etcd-data')?.hostPath?.path
  if (pod === 'etcd' && data !== '/var/lib/etcd') {
    refuse(
      `has its data in ${data ?? 'another volume'}, and quorate needs it in /var/lib/etcd`,
      'mount that directory at /var/lib/etcd, and name it in the manifest',
    )
  }

  const usual = kubeadmFields(pod)
  const isDefault = (field: string, value: unknown): boolean =>
    derived.test(field) || isDeepStrictEqual(usual[field], value)

  const own = withoutDefaults({ metadata, spec, container }, isDefault) as Record<
    string,
    Mapping | undefined
  >
  const isOwn = ({ name }: { name: string }): boolean =>
    !isKubeadmVolume(name) && !replaced.has(name)

  const first = compact({
    ...own.container,
    ...compact({ volumeMounts: container.volumeMounts?.filter(isOwn) }),
  })
  const containers = [
    ...(first ? [{ name: container.name, ...first }] : []),
    ...spec.containers.filter((candidate) => candidate !== container),
  ]

  return compact({
    metadata: own.metadata,
    spec: compact({ ...own.spec, containers, volumes: spec.volumes?.filter(isOwn) }),
  })
}
