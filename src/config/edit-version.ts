import { isMap, isScalar, parseDocument } from 'yaml'

/**
 * Sets spec.kubernetesVersion in the text of a cluster file. Keeps everything else, including
 * comments and formatting.
 */
export const withKubernetesVersion = (text: string, version: string): string => {
  const document = parseDocument(text)
  const versionNode = document.getIn(['spec', 'kubernetesVersion'], true)
  if (isScalar(versionNode) && versionNode.range) {
    return text.slice(0, versionNode.range[0]) + version + text.slice(versionNode.range[1])
  }

  const spec = document.get('spec', true)
  const firstKey = isMap(spec) ? spec.items[0]?.key : undefined
  if (!isMap(spec) || !isScalar(firstKey) || !firstKey.range) {
    throw new Error('the file has no spec')
  }

  const [offset] = firstKey.range
  if (spec.flow) {
    return `${text.slice(0, offset)}kubernetesVersion: ${version}, ${text.slice(offset)}`
  }

  const indent = text.slice(text.lastIndexOf('\n', offset - 1) + 1, offset)
  return `${text.slice(0, offset)}kubernetesVersion: ${version}\n${indent}${text.slice(offset)}`
}
