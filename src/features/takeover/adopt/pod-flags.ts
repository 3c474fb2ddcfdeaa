// Compares a static pod's flags with kubeadm's defaults, so that `quorate adopt` can copy the
// user's changes to the cluster file.

import { redactedValue } from '../../../model/discovery.js'
import { etcdHealthPort } from '../../../render/etcd.js'
import { type Draft, isSecret } from './draft.js'
import { kubeadmFlags, type StaticPod } from './kubeadm-defaults.js'
import type { Manifest } from './manifest.js'

/** The components' built-in defaults for flags that a user has removed from kubeadm's manifest. */
const builtInDefaults: Readonly<Record<string, string>> = {
  'bind-address': '0.0.0.0',
  'enable-admission-plugins': '',
  'enable-bootstrap-token-auth': 'false',
  'allow-privileged': 'false',
  'use-service-account-credentials': 'false',
  controllers: '*',
}

const sortList = (value: string): string => value.split(',').sort().join()

/** Whether etcd offers its metrics on the address of its machine, as with `spec.metrics`. */
export const offersOwnMetrics = ({ host, flags }: Manifest): boolean => {
  const urls = flags['listen-metrics-urls']?.at(-1)?.split(',') ?? []
  const [machineUrl, loopbackUrl] = [host.machine.address, '127.0.0.1'].map(
    (address) => `http://${address}:${etcdHealthPort}`,
  )

  return (
    urls.some((url) => url === machineUrl) &&
    urls.every((url) => url === machineUrl || url === loopbackUrl)
  )
}

/**
 * Returns the flags of a static pod that the user has customised, each with all its values. Omits
 * flags that are derived from other cluster file fields.
 */
export const findUserFlags = (
  draft: Draft,
  pod: StaticPod,
  manifest: Manifest,
  dnsDomain: string,
): Record<string, string[]> => {
  const { host, path, flags } = manifest
  const { fixed: required, free: overridable, derived } = kubeadmFlags(pod, host.machine, dnsDomain)

  const refuse = (description: string, hint: string): [] => {
    draft.obstacles.push({ machine: host.name, what: `${path} ${description}`, next: hint })
    return []
  }

  const missingFlags = Object.keys({ ...required, ...overridable }).filter((name) => !flags[name])
  const removedFlags = missingFlags.flatMap((name): [string, string[]][] => {
    const builtInDefault = builtInDefaults[name]
    if (builtInDefault !== undefined) return [[name, [builtInDefault]]]

    // kubeadm leaves these out itself, and etcd's overridable flags depend on its version.
    const isOptional =
      (name === 'authorization-mode' && flags['authorization-config']) ||
      name === 'leader-elect' ||
      (pod === 'etcd' && name in overridable)

    return isOptional
      ? []
      : refuse(
          `is missing --${name}, which quorate would add`,
          `add --${name}=${required[name] ?? overridable[name]}`,
        )
  })

  const changedFlags = Object.entries(flags).flatMap(([name, values]): [string, string[]][] => {
    const [first = ''] = values
    const desired = required[name]
    if (derived.includes(name) || (name === 'listen-metrics-urls' && offersOwnMetrics(manifest))) {
      return []
    }
    if (values.some((value) => value.includes(redactedValue) || isSecret(name, value))) {
      return refuse(
        `has a secret in --${name}, and a cluster file contains none`,
        'move it to a file that the component reads, or remove the flag',
      )
    }

    // Only --service-account-key-file accumulates: its later values do not replace the first.
    const comparedValues = name === 'service-account-key-file' ? [first] : values
    const conflicts =
      desired !== undefined && comparedValues.some((value) => sortList(value) !== sortList(desired))
    if (conflicts) {
      return refuse(
        `has --${name}=${values.at(-1)}, and quorate needs ${desired}`,
        `change the cluster to --${name}=${desired}`,
      )
    }

    const isDefault = values.length === 1 && (desired !== undefined || first === overridable[name])
    return isDefault ? [] : [[name, values]]
  })

  return Object.fromEntries([...changedFlags, ...removedFlags])
}
