import { type MachineSpec, nodes, workers } from '../../model/cluster.js'
import { repellingTaints, taintEffects, taintsInFile } from '../../model/node.js'
import { type FieldPath, type Finding, wrong } from '../finding.js'
import { badValue, owned, withoutEffect } from './components.js'
import { listed, machinePath, type Rule } from './rule.js'

const word = /^[A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?$/
const words = 'at most 63 letters, digits, -, _ and ., with a letter or digit at both ends'

export const isDomain = (text: string): boolean =>
  text.length <= 253 &&
  text.split('.').every((part) => /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(part))

/** A qualified name of Kubernetes. */
const isKey = (key: string): boolean => {
  const slash = key.indexOf('/')
  return word.test(key.slice(slash + 1)) && (slash < 0 || isDomain(key.slice(0, slash)))
}

const keys = `NAME or DOMAIN/NAME, where NAME has ${words}`

type Reserved = readonly (readonly [key: RegExp, instead: string])[]

const always: Reserved = [
  [/^node-role\.kubernetes\.io\/control-plane$/, 'it follows from the roles of the machine'],
  [/^quorate\.dev\//, 'choose another domain'],
]

const reservedLabels: Reserved = [
  ...always,
  [/^topology\.kubernetes\.io\/zone$/, 'set zone of the machine'],
  [/^(beta\.)?kubernetes\.io\/(hostname|os|arch)$/, 'the kubelet sets it'],
]

const reservedTaints: Reserved = [
  ...always,
  [/^node\.(cloudprovider\.)?kubernetes\.io\//, 'controllers add and remove these taints'],
]

const reserved = (list: Reserved, key: string): string | undefined =>
  list.find(([pattern]) => pattern.test(key))?.[1]

const labelFindings = ({ labels = {} }: MachineSpec, path: FieldPath): Finding[] =>
  Object.entries(labels).flatMap(([key, value]) => {
    const [at, instead] = [[...path, key], reserved(reservedLabels, key)]
    if (!isKey(key)) return [badValue(at, key, keys, true)]
    if (instead) return [owned(at, instead)]
    return value === '' || word.test(value) ? [] : [badValue(at, value, words)]
  })

const taintFindings = (machine: MachineSpec, path: FieldPath): Finding[] =>
  taintsInFile(machine).flatMap(({ key, value, effect }, i, all) => {
    const [at, instead] = [[...path, i], reserved(reservedTaints, key)]
    const bad = (expected: string): Finding[] => [badValue(at, machine.taints?.[i], expected)]
    if (!taintEffects.includes(effect)) {
      return bad(`KEY=VALUE:EFFECT, where EFFECT is ${listed(taintEffects, 'or')}`)
    }
    if (!isKey(key)) return bad(`a key of the form ${keys}`)
    if (value !== undefined && !word.test(value)) return bad(`a value of ${words}`)
    if (instead) return [owned(at, instead, false)]

    return all.findIndex((one) => one.key === key && one.effect === effect) < i
      ? bad('each key only once with the same effect')
      : []
  })

export const labelsAndTaints: Rule = ({ cluster }) =>
  cluster.machines.flatMap((machine, i) =>
    nodes(cluster).includes(machine)
      ? [
          ...labelFindings(machine, machinePath(i, 'labels')),
          ...taintFindings(machine, machinePath(i, 'taints')),
        ]
      : (['labels', 'taints', 'kubelet'] as const)
          .filter((field) => machine[field] !== undefined)
          .map((field) =>
            withoutEffect(
              machinePath(i, field),
              `${machine.name} is neither a worker nor a control plane`,
            ),
          ),
  )

/** The pods of MetalLB tolerate no taint. */
export const placeForMetallb: Rule = ({ cluster }) => {
  const places = workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)
  const last = places.at(-1)
  if (
    !cluster.loadBalancer ||
    !last ||
    places.some((place) => repellingTaints(place).length === 0)
  ) {
    return []
  }

  return [wrong('no-node-for-metallb', machinePath(cluster.machines.indexOf(last), 'taints'))]
}
