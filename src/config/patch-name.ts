import { basename } from 'node:path'

export interface PatchName {
  target: string
  type: string
  extension: string
}

const pattern =
  /^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)[^+]*?(?:\+(strategic|merge|json))?\.(yaml|json)$/

/** The parts of kubeadm's name for a patch of a static pod. Undefined for another name. */
export const parsePatchName = (path: string): PatchName | undefined => {
  const [, target, type = 'strategic', extension] = pattern.exec(basename(path)) ?? []
  return target && extension ? { target, type, extension } : undefined
}
