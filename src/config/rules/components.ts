// Cluster file rules for kubelet and kube-proxy settings, and report helpers that other rules
// share. An "owned" setting is one that quorate manages itself. `atKey` positions an error at the
// YAML key instead of its value.

import { isMapping, type Mapping } from '../../base/merge.js'
import { isQuantity } from '../../base/quantity.js'
import type { Cluster } from '../../model/cluster.js'
import { hasKubeProxy } from '../../model/node.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath, warningAt } from '../finding.js'
import {
  findSettingAt,
  type OwnedField,
  ownedKubeletFields,
  ownedKubeProxyFields,
} from '../owned-fields.js'
import { machinePath, type Rule } from './rule.js'

export const reportBadValue = (
  path: FieldPath,
  value: unknown,
  expected: string,
  atKey = false,
): Finding => ({
  ...errorAt('invalid-node-setting', path, {
    field: `${atKey ? 'a name in ' : ''}${formatConfigPath(atKey ? path.slice(0, -1) : path)}`,
    found: JSON.stringify(value),
    expected,
  }),
  atKey,
})

export const reportOwnedSetting = (path: FieldPath, instead: string, atKey = true): Finding => ({
  ...errorAt('setting-owned-by-quorate', path, { field: formatConfigPath(path), instead }),
  atKey,
})

export const reportNoEffect = (path: FieldPath, reason: string): Finding => ({
  ...errorAt('setting-without-effect', path, { field: formatConfigPath(path), reason }),
  atKey: true,
})

/** Reports the values of a mapping that are not Kubernetes quantities. */
export const validateQuantities = (path: FieldPath, amounts: unknown): Finding[] =>
  Object.entries(isMapping(amounts) ? amounts : {}).flatMap(([name, amount]) =>
    isQuantity(String(amount))
      ? []
      : [reportBadValue([...path, name], amount, 'a quantity such as 500m, 256Mi or 2Gi')],
  )

const findOwnedOverrides = (
  config: Mapping | undefined,
  path: FieldPath,
  fields: readonly OwnedField[],
): Finding[] =>
  fields.flatMap(({ field, allowedValue, instead }) => {
    const setting = field === undefined ? undefined : findSettingAt(config, field.split('.'))
    return setting && setting.value !== allowedValue
      ? [reportOwnedSetting([...path, ...setting.path], instead)]
      : []
  })

/**
 * The flags are stored in one variable that both systemd and shells read, so values must not need
 * quoting.
 */
const plainValue = /^[^\s"'`$\\\P{ASCII}\p{Cc}]*$/u

const validateFlags = (flags: Record<string, string>, path: FieldPath): Finding[] =>
  Object.entries(flags).flatMap(([name, value]) => {
    const ownedField = ownedKubeletFields.find(({ flag }) => flag === name)
    if (
      ownedField &&
      (ownedField.allowedValue === undefined || String(ownedField.allowedValue) !== value)
    ) {
      return [reportOwnedSetting([...path, name], ownedField.instead)]
    }

    return plainValue.test(value)
      ? []
      : [reportBadValue([...path, name], value, 'ASCII text without spaces, quotes, $ and \\')]
  })

const validateKubelet = (
  { config, extraArgs = {} }: NonNullable<Cluster['kubelet']>,
  path: FieldPath,
): Finding[] => [
  ...findOwnedOverrides(config, [...path, 'config'], ownedKubeletFields),
  ...validateFlags(extraArgs, [...path, 'extraArgs']),
  // The kubelet reads these only after it has validated its configuration.
  ...['systemReserved', 'kubeReserved'].flatMap((name) =>
    validateQuantities([...path, 'config', name], config?.[name]),
  ),
]

/** Static validation only. The kubelet binary validates the rest before a change. */
export const kubeletSettings: Rule = ({ cluster }) => [
  ...validateKubelet(cluster.kubelet ?? {}, ['spec', 'kubelet']),
  ...cluster.machines.flatMap(({ kubelet = {} }, i) =>
    validateKubelet(kubelet, machinePath(i, 'kubelet')),
  ),
]

export const kubeProxySettings: Rule = ({ cluster }) => {
  const path = ['spec', 'kubeProxy', 'config']
  if (hasKubeProxy(cluster)) {
    return findOwnedOverrides(cluster.kubeProxy?.config, path, ownedKubeProxyFields)
  }
  if (cluster.kubeProxy?.config) return [reportNoEffect(path, 'kube-proxy is not enabled')]

  return cluster.network.plugin.kind === 'routed'
    ? [warningAt('nothing-provides-services', ['spec', 'kubeProxy', 'enabled'])]
    : []
}
