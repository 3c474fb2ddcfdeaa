import { isMapping } from '../../base/merge.js'
import type { Cluster } from '../../model/cluster.js'
import { type FieldPath, formatConfigPath, warningAt } from '../finding.js'
import { isRemovedGate } from '../removed-gates.js'
import { machinePath, type Rule } from './rule.js'

type Gate = [name: string, path: FieldPath]

/** The flag is a list of [COMPONENT:]NAME=VALUE. */
const listFlagGates = (path: FieldPath, flags: Record<string, string> = {}): Gate[] =>
  (flags['feature-gates']?.match(/\w+(?=\s*=)/g) ?? []).map((name) => [
    name,
    [...path, 'feature-gates'],
  ])

const listComponentGates = (
  path: FieldPath,
  { config, extraArgs }: Cluster['kubelet'] = {},
): Gate[] => {
  const names = isMapping(config?.featureGates) ? Object.keys(config.featureGates) : []
  return [
    ...listFlagGates([...path, 'extraArgs'], extraArgs),
    ...names.map((name): Gate => [name, [...path, 'config', 'featureGates', name]]),
  ]
}

/**
 * Reports feature gates that Kubernetes has removed. Only a warning: without a version in the file,
 * the cluster can run an earlier one. The binaries themselves validate the gates before a change.
 */
export const featureGates: Rule = ({
  cluster: { extraArgs = {}, kubelet, kubeProxy, machines, kubernetesVersion },
}) =>
  [
    ...Object.entries(extraArgs).flatMap(([component, flags]) =>
      listFlagGates(['spec', 'controlPlane', 'extraArgs', component], flags),
    ),
    ...listComponentGates(['spec', 'kubelet'], kubelet),
    ...listComponentGates(['spec', 'kubeProxy'], kubeProxy),
    ...machines.flatMap((machine, i) =>
      listComponentGates(machinePath(i, 'kubelet'), machine.kubelet),
    ),
  ]
    .filter(([name]) => isRemovedGate(name, kubernetesVersion))
    .map(([name, path]) => {
      const reason = `remove ${name}: Kubernetes ${kubernetesVersion} no longer has this feature gate, so the component will not start`
      return warningAt('unusable-control-plane-setting', path, {
        field: formatConfigPath(path),
        reason,
      })
    })
