import { basename } from 'node:path'

export interface PatchName {
  target: string
  type: string
  extension: string
}

const pattern =
  /^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)[^+]*?(?:\+(strategic|merge|json))?\.(yaml|json)$/

/** Parses the file name of a kubeadm static pod patch. Undefined for any other name. */
export const parsePatchName = (path: string): PatchName | undefined => {
  const [, target, type = 'strategic', extension] = pattern.exec(basename(path)) ?? []
  return target && extension ? { target, type, extension } : undefined
}
