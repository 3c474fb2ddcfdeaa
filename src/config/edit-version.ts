import { isMap, isScalar, parseDocument } from 'yaml'

/**
 * Sets spec.kubernetesVersion in the text of a cluster file. Keeps everything else, including
 * comments and formatting.
 */
export const withKubernetesVersion = (text: string, version: string): string => {
  const document = parseDocument(text)
  const present = document.getIn(['spec', 'kubernetesVersion'], true)
  if (isScalar(present) && present.range) {
    return text.slice(0, present.range[0]) + version + text.slice(present.range[1])
  }

  const spec = document.get('spec', true)
  const first = isMap(spec) ? spec.items[0]?.key : undefined
  if (!isMap(spec) || !isScalar(first) || !first.range) throw new Error('the file has no spec')

  const [at] = first.range
  if (spec.flow) return `${text.slice(0, at)}kubernetesVersion: ${version}, ${text.slice(at)}`

  const indent = text.slice(text.lastIndexOf('\n', at - 1) + 1, at)
  return `${text.slice(0, at)}kubernetesVersion: ${version}\n${indent}${text.slice(at)}`
}
