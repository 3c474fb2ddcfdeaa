// Removes `keep` settings, which list what an adopted cluster still runs as kubeadm installed it,
// from a cluster file. Edits the text directly, to preserve comments and formatting.

import { isMap, isNode, isScalar, isSeq, parseDocument, type YAMLMap } from 'yaml'

type TextRange = [from: number, to: number]

/**
 * Finds the text to delete in order to remove a field: whole lines in a block mapping, or the field
 * and one comma in a flow mapping. Empty if the field is absent.
 */
const findFieldRange = (text: string, map: YAMLMap, field: string): TextRange[] => {
  const pair = map.items.find(({ key }) => isScalar(key) && key.value === field)
  if (!isScalar(pair?.key) || !pair.key.range || !isNode(pair.value) || !pair.value.range) return []

  const [from] = pair.key.range
  const to = from + text.slice(from, pair.value.range[1]).trimEnd().length
  const lineStart = text.lastIndexOf('\n', from - 1) + 1
  if (!map.flow && text.slice(lineStart, from).trim() === '') {
    return [[lineStart, text.indexOf('\n', to) + 1 || text.length]]
  }

  // The next field takes the place of the first one, which may follow a dash or a brace.
  const [first, next] = map.items.map(({ key }) => (isScalar(key) ? key.range?.[0] : undefined))
  return [first === from ? [from, next ?? to] : [text.lastIndexOf(',', from), to]]
}

const removeRanges = (text: string, ranges: readonly TextRange[]): string =>
  ranges
    .toSorted((a, b) => b[0] - a[0])
    .reduce((rest, [from, to]) => rest.slice(0, from) + rest.slice(to), text)

/**
 * Removes `keep` from these machines, or from all. Keeps the rest of the file, including comments
 * and formatting.
 */
export const withoutMachineKeep = (text: string, names?: readonly string[]): string => {
  const list = parseDocument(text).getIn(['spec', 'machines'], true)
  const machines = (isSeq(list) ? list.items.filter(isMap) : []).filter(
    (machine) => !names || names.includes(String(machine.get('name'))),
  )

  return removeRanges(
    text,
    machines.flatMap((machine) => findFieldRange(text, machine, 'keep')),
  )
}

/** Removes one field of a section of spec, and the section itself with its last field. */
const withoutField = (text: string, section: string, field: string): string => {
  const spec = parseDocument(text).get('spec', true)
  const map = isMap(spec) ? spec.get(section, true) : undefined
  if (!isMap(spec) || !isMap(map) || !map.has(field)) return text

  return removeRanges(
    text,
    map.items.length === 1 ? findFieldRange(text, spec, section) : findFieldRange(text, map, field),
  )
}

/** Removes `spec.etcd.version`, so that the cluster gets the default etcd version. */
export const withoutEtcdVersion = (text: string): string => withoutField(text, 'etcd', 'version')

/** Sets the tag of the kept kube-proxy image to `version`. */
const withProxyVersion = (text: string, version: string): string => {
  const image = parseDocument(text).getIn(['spec', 'keep', 'kubeProxy', 'image'], true)
  if (!isScalar(image) || !image.range || String(image.value).endsWith(`:${version}`)) return text
  const name = String(image.value).replace(/(:[^:/@]+)?(@.*)?$/, '')
  return `${text.slice(0, image.range[0])}"${name}:${version}"${text.slice(image.range[1])}`
}

/**
 * Removes the `keep` settings that an upgrade clears: the machines' kept binaries, unverified
 * kubelets and the kube-proxy mode. With `proxyVersion`, kube-proxy keeps its mode and gets that
 * version.
 */
export const withoutKeptComponents = (text: string, proxyVersion?: string): string => {
  const rest = withoutField(withoutMachineKeep(text), 'keep', 'unverifiedKubelets')
  return proxyVersion
    ? withProxyVersion(rest, proxyVersion)
    : withoutField(rest, 'keep', 'kubeProxy')
}
