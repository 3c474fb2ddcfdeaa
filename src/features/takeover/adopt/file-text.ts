import { posix } from 'node:path'
import { Document, isMap, isScalar, visit } from 'yaml'
import type { Mapping } from '../../../base/merge.js'
import type { Directories } from './draft.js'

const fieldComments: Readonly<Record<string, string>> = {
  kubernetesVersion: 'The version that runs. quorate upgrade changes it.',
  timing:
    "etcd keeps kubeadm's times, but new pods leave an unreachable node within two minutes, instead of six.\nWith fast disks and machines in one room, fast shortens outages further.",
  network: 'The subnets and the domain cannot change. Your network plugin stays yours.',
  controlPlane: "Where the static pods differ from kubeadm's.",
  kubelet: "Where all kubelets differ from kubeadm's.",
  keep: 'What stays as it is. See also keep of each machine.',
  machines:
    'keep: the container runtime and the kubelet program stay until quorate upgrade drains the node.',
}

const singleEndpointComment = [
  'Clients reach the API at one machine. To survive its loss:',
  '  1. set address to a free address in the subnet of the machines, and balancer to haproxy-keepalived;',
  '  2. have three machines with roles: [control-plane, etcd, balancer].',
].join('\n')

const asComment = (text: string): string => text.replace(/^/gm, ' ')

/**
 * The text of a cluster file, with comments. It names the files in `directories.plain` relative to
 * itself, so that both can move.
 */
export const renderAdoptedClusterFile = (
  name: string,
  spec: Mapping,
  notes: readonly string[],
  directories: Directories,
): string => {
  const content = { apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name }, spec }
  const doc = new Document(content, { aliasDuplicateObjects: false })
  doc.commentBefore = asComment(
    [
      'A cluster of kubeadm, as quorate adopt found it. quorate plan shows what quorate apply would change.',
      ...notes,
    ].join('\n'),
  )

  const fields = doc.get('spec')
  for (const { key } of isMap(fields) ? fields.items : []) {
    if (!isScalar(key)) continue

    const comment =
      key.value === 'endpoint' && spec.balancer === 'node-local'
        ? singleEndpointComment
        : fieldComments[String(key.value)]
    if (comment) key.commentBefore = asComment(comment)
  }

  visit(doc, {
    Scalar: (_, node) => {
      if (String(node.value).startsWith(`${directories.plain}/`)) {
        node.value = posix.relative(posix.dirname(directories.plain), String(node.value))
      }
    },
    Seq: (_, node) => {
      node.flow = node.items.every((item) => isScalar(item) && String(item.value).length < 30)
    },
  })

  return doc.toString({ lineWidth: 0, flowCollectionPadding: false })
}
