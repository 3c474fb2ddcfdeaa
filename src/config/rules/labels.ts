// Cluster file rules for node labels and taints: Kubernetes syntax, and reserved keys.

import { joinNames } from '../../base/join-names.js'
import { type MachineSpec, nodes, workers } from '../../model/cluster.js'
import { listBlockingTaints, listDeclaredTaints, taintEffects } from '../../model/node.js'
import { errorAt, type FieldPath, type Finding } from '../finding.js'
import { reportBadValue, reportNoEffect, reportOwnedSetting } from './components.js'
import { machinePath, type Rule } from './rule.js'

const namePattern = /^[A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?$/
const nameSyntax = 'at most 63 letters, digits, -, _ and ., with a letter or digit at both ends'

export const isDomain = (text: string): boolean =>
  text.length <= 253 &&
  text.split('.').every((part) => /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(part))

/** Whether a key is a Kubernetes qualified name. */
const isKey = (key: string): boolean => {
  const slash = key.indexOf('/')
  return namePattern.test(key.slice(slash + 1)) && (slash < 0 || isDomain(key.slice(0, slash)))
}

const keySyntax = `NAME or DOMAIN/NAME, where NAME has ${nameSyntax}`

type ReservedKeys = readonly (readonly [key: RegExp, instead: string])[]

const alwaysReserved: ReservedKeys = [
  [/^node-role\.kubernetes\.io\/control-plane$/, 'it follows from the roles of the machine'],
  [/^quorate\.dev\//, 'choose another domain'],
]

const reservedLabels: ReservedKeys = [
  ...alwaysReserved,
  [/^topology\.kubernetes\.io\/zone$/, 'set zone of the machine'],
  [/^(beta\.)?kubernetes\.io\/(hostname|os|arch)$/, 'the kubelet sets it'],
]

const reservedTaints: ReservedKeys = [
  ...alwaysReserved,
  [/^node\.(cloudprovider\.)?kubernetes\.io\//, 'controllers add and remove these taints'],
]

const findReservedHint = (list: ReservedKeys, key: string): string | undefined =>
  list.find(([pattern]) => pattern.test(key))?.[1]

const validateLabels = ({ labels = {} }: MachineSpec, path: FieldPath): Finding[] =>
  Object.entries(labels).flatMap(([key, value]) => {
    const itemPath = [...path, key]
    const hint = findReservedHint(reservedLabels, key)
    if (!isKey(key)) return [reportBadValue(itemPath, key, keySyntax, true)]
    if (hint) return [reportOwnedSetting(itemPath, hint)]
    return value === '' || namePattern.test(value)
      ? []
      : [reportBadValue(itemPath, value, nameSyntax)]
  })

const validateTaints = (machine: MachineSpec, path: FieldPath): Finding[] =>
  listDeclaredTaints(machine).flatMap(({ key, value, effect }, i, taints) => {
    const itemPath = [...path, i]
    const hint = findReservedHint(reservedTaints, key)
    const reportInvalid = (expected: string): Finding[] => [
      reportBadValue(itemPath, machine.taints?.[i], expected),
    ]
    if (!taintEffects.includes(effect)) {
      return reportInvalid(`KEY=VALUE:EFFECT, where EFFECT is ${joinNames(taintEffects, 'or')}`)
    }
    if (!isKey(key)) return reportInvalid(`a key of the form ${keySyntax}`)
    if (value !== undefined && !namePattern.test(value)) {
      return reportInvalid(`a value of ${nameSyntax}`)
    }
    if (hint) return [reportOwnedSetting(itemPath, hint, false)]

    return taints.findIndex((taint) => taint.key === key && taint.effect === effect) < i
      ? reportInvalid('each key only once with the same effect')
      : []
  })

export const labelsAndTaints: Rule = ({ cluster }) =>
  cluster.machines.flatMap((machine, i) =>
    nodes(cluster).includes(machine)
      ? [
          ...validateLabels(machine, machinePath(i, 'labels')),
          ...validateTaints(machine, machinePath(i, 'taints')),
        ]
      : (['labels', 'taints', 'kubelet'] as const)
          .filter((field) => machine[field] !== undefined)
          .map((field) =>
            reportNoEffect(
              machinePath(i, field),
              `${machine.name} is neither a worker nor a control plane`,
            ),
          ),
  )

/** MetalLB's pods tolerate no taint, so at least one node must have no blocking taint. */
export const metallbIsSchedulable: Rule = ({ cluster }) => {
  const candidates = workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)
  const last = candidates.at(-1)
  if (
    !cluster.loadBalancer ||
    !last ||
    candidates.some((node) => listBlockingTaints(node).length === 0)
  ) {
    return []
  }

  return [errorAt('no-node-for-metallb', machinePath(cluster.machines.indexOf(last), 'taints'))]
}
