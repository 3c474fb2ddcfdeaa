import { isMapping, type Mapping } from '../../base/merge.js'
import { isQuantity } from '../../base/quantity.js'
import type { Cluster } from '../../model/cluster.js'
import { hasKubeProxy } from '../../model/node.js'
import { doubtful, type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { type OwnedField, ownedByKubelet, ownedByKubeProxy, settingAt } from '../owned-fields.js'
import { machinePath, type Rule } from './rule.js'

export const badValue = (
  path: FieldPath,
  found: unknown,
  expected: string,
  atKey = false,
): Finding => ({
  ...wrong('invalid-node-setting', path, {
    field: `${atKey ? 'a name in ' : ''}${pathText(atKey ? path.slice(0, -1) : path)}`,
    found: JSON.stringify(found),
    expected,
  }),
  atKey,
})

export const owned = (path: FieldPath, instead: string, atKey = true): Finding => ({
  ...wrong('setting-owned-by-quorate', path, { field: pathText(path), instead }),
  atKey,
})

export const withoutEffect = (path: FieldPath, reason: string): Finding => ({
  ...wrong('setting-without-effect', path, { field: pathText(path), reason }),
  atKey: true,
})

/** The amounts of a mapping that are no quantities of Kubernetes. */
export const badQuantities = (path: FieldPath, amounts: unknown): Finding[] =>
  Object.entries(isMapping(amounts) ? amounts : {}).flatMap(([name, amount]) =>
    isQuantity(String(amount))
      ? []
      : [badValue([...path, name], amount, 'a quantity such as 500m, 256Mi or 2Gi')],
  )

const ownedIn = (
  config: Mapping | undefined,
  path: FieldPath,
  fields: readonly OwnedField[],
): Finding[] =>
  fields.flatMap(({ field, same, instead }) => {
    const found = field === undefined ? undefined : settingAt(config, field.split('.'))
    return found && found.value !== same ? [owned([...path, ...found.path], instead)] : []
  })

/** The flags are one variable in a file that systemd and shells read. */
const plainValue = /^[^\s"'`$\\\P{ASCII}\p{Cc}]*$/u

const flagFindings = (flags: Record<string, string>, path: FieldPath): Finding[] =>
  Object.entries(flags).flatMap(([name, value]) => {
    const own = ownedByKubelet.find(({ flag }) => flag === name)
    if (own && (own.same === undefined || String(own.same) !== value)) {
      return [owned([...path, name], own.instead)]
    }

    return plainValue.test(value)
      ? []
      : [badValue([...path, name], value, 'ASCII text without spaces, quotes, $ and \\')]
  })

const kubeletFindings = (
  { config, extraArgs = {} }: NonNullable<Cluster['kubelet']>,
  path: FieldPath,
): Finding[] => [
  ...ownedIn(config, [...path, 'config'], ownedByKubelet),
  ...flagFindings(extraArgs, [...path, 'extraArgs']),
  // The kubelet reads these only after it has validated its configuration.
  ...['systemReserved', 'kubeReserved'].flatMap((name) =>
    badQuantities([...path, 'config', name], config?.[name]),
  ),
]

/** What can be known without the kubelet. It is asked about the rest before a change. */
export const kubeletSettings: Rule = ({ cluster }) => [
  ...kubeletFindings(cluster.kubelet ?? {}, ['spec', 'kubelet']),
  ...cluster.machines.flatMap(({ kubelet = {} }, i) =>
    kubeletFindings(kubelet, machinePath(i, 'kubelet')),
  ),
]

export const kubeProxySettings: Rule = ({ cluster }) => {
  const path = ['spec', 'kubeProxy', 'config']
  if (hasKubeProxy(cluster)) return ownedIn(cluster.kubeProxy?.config, path, ownedByKubeProxy)
  if (cluster.kubeProxy?.config) return [withoutEffect(path, 'kube-proxy is not enabled')]

  return cluster.network.plugin.kind === 'routed'
    ? [doubtful('nothing-provides-services', ['spec', 'kubeProxy', 'enabled'])]
    : []
}
