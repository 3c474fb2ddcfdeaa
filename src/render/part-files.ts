import { stringify } from 'yaml'
import type { FlaggedComponent } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { digestOf } from './files-annotation.js'
import { filesVolume, kubeadmPatchesDir } from './kubeadm.js'
import { partPath, partsDir, programOfComponent } from './part.js'

export interface ReadPartFile {
  name: string
  content: string
  isSecret: boolean
}

/** Has a directory for each version of the files of a component. */
export const mountedDir = `${partsDir}-mounted`

/** In the names of the patches that exist only with some settings. */
export const optionalPatchMark = '-quorate-'

/** Annotation of an API server with the digest of its keys for etcd. */
export const encryptionAnnotation = 'quorate.dev/encryption'

/**
 * The files of a component on a control plane. Its pod mounts a copy in a directory that is named
 * by the content. So the running program never sees a change, and a previous manifest that is put
 * back has its previous files. Backups read the files at `partPath`.
 */
export const renderPartFiles = (
  component: FlaggedComponent,
  files: readonly ReadPartFile[],
  flags: Readonly<Record<string, string>>,
): ManagedFile[] => {
  if (files.length === 0) return []

  const program = programOfComponent[component]
  const directory = `${mountedDir}/${program}-${digestOf(files.map(({ name, content }) => [name, content]))}`
  const keys = files.find(({ name }) => partPath(name) === flags['encryption-provider-config'])

  const patch = {
    ...(keys
      ? { metadata: { annotations: { [encryptionAnnotation]: digestOf(keys.content) } } }
      : {}),
    spec: { volumes: [{ name: filesVolume, hostPath: { path: directory } }] },
  }

  return [
    ...files.flatMap(({ name, content, isSecret }) => [
      { path: partPath(name), content, mode: 0o600, isSecret },
      { path: `${directory}/${name}`, content, mode: 0o600, isSecret: true },
    ]),
    {
      path: `${kubeadmPatchesDir}/${program}${optionalPatchMark}files+strategic.yaml`,
      content: stringify(patch),
      mode: 0o600,
    },
  ]
}
