import { hiddenValue } from '../../../model/survey.js'
import { etcdHealthPort } from '../../../render/etcd.js'
import { type Draft, isSecret } from './draft.js'
import { kubeadmFlags, type StaticPod } from './kubeadm-defaults.js'
import type { Manifest } from './manifest.js'

/** The programs' own defaults for flags that an owner has removed from kubeadm's manifest. */
const withoutFlag: Readonly<Record<string, string>> = {
  'bind-address': '0.0.0.0',
  'enable-admission-plugins': '',
  'enable-bootstrap-token-auth': 'false',
  'allow-privileged': 'false',
  'use-service-account-credentials': 'false',
  controllers: '*',
}

const sorted = (value: string): string => value.split(',').sort().join()

/** Whether etcd offers its metrics on the address of its machine, as with `spec.metrics`. */
export const offersOwnMetrics = ({ host, flags }: Manifest): boolean => {
  const urls = flags['listen-metrics-urls']?.at(-1)?.split(',') ?? []
  const [own, loopback] = [host.machine.address, '127.0.0.1'].map(
    (address) => `http://${address}:${etcdHealthPort}`,
  )

  return urls.some((url) => url === own) && urls.every((url) => url === own || url === loopback)
}

/**
 * The owner's flags of a static pod, each with all its values. Without those that follow from other
 * fields of the cluster file.
 */
export const ownersFlags = (
  draft: Draft,
  pod: StaticPod,
  manifest: Manifest,
  dnsDomain: string,
): Record<string, string[]> => {
  const { host, path, flags } = manifest
  const { fixed, free, derived } = kubeadmFlags(pod, host.machine, dnsDomain)

  const refuse = (what: string, next: string): [] => {
    draft.obstacles.push({ machine: host.name, what: `${path} ${what}`, next })
    return []
  }

  const absent = Object.keys({ ...fixed, ...free }).filter((name) => !flags[name])
  const removed = absent.flatMap((name): [string, string[]][] => {
    const own = withoutFlag[name]
    if (own !== undefined) return [[name, [own]]]

    // kubeadm leaves these out itself, and the free flags of etcd depend on its version.
    const isOptional =
      (name === 'authorization-mode' && flags['authorization-config']) ||
      name === 'leader-elect' ||
      (pod === 'etcd' && name in free)

    return isOptional
      ? []
      : refuse(
          `lacks --${name}, which quorate would add`,
          `add --${name}=${fixed[name] ?? free[name]}`,
        )
  })

  const changed = Object.entries(flags).flatMap(([name, values]): [string, string[]][] => {
    const [first = '', desired] = [values[0], fixed[name]]
    if (derived.includes(name) || (name === 'listen-metrics-urls' && offersOwnMetrics(manifest))) {
      return []
    }
    if (values.some((value) => value.includes(hiddenValue) || isSecret(name, value))) {
      return refuse(
        `has a secret in --${name}, and a cluster file contains none`,
        'move it to a file that the program reads, or remove the flag',
      )
    }

    // Further keys for tokens are the only ones that do not replace the first.
    const isOther =
      desired !== undefined &&
      (name === 'service-account-key-file' ? [first] : values).some(
        (one) => sorted(one) !== sorted(desired),
      )
    if (isOther) {
      return refuse(
        `has --${name}=${values.at(-1)}, and quorate needs ${desired}`,
        `change the cluster to --${name}=${desired}`,
      )
    }

    return values.length === 1 && (desired !== undefined || first === free[name])
      ? []
      : [[name, values]]
  })

  return Object.fromEntries([...changed, ...removed])
}
