// Places the files that features and the user add to a control plane component (see part.ts), such
// as an audit policy, and mounts them into its static pod with a kubeadm patch.

import { formatYaml } from '../base/format-yaml.js'
import type { FlaggedComponent } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { computeShortDigest } from './files-annotation.js'
import { filesVolume, kubeadmPatchesDir } from './kubeadm.js'
import { binaryByComponent, partPath, partsDir } from './part.js'

export interface LoadedPartFile {
  name: string
  content: string
  isSecret: boolean
}

/** Holds one directory for each version of a component's files. */
export const mountedDir = `${partsDir}-mounted`

/** Marks the file names of patches that exist only with some settings. */
export const optionalPatchMark = '-quorate-'

/** API server annotation with the digest of its encryption configuration. */
export const encryptionAnnotation = 'quorate.dev/encryption'

/**
 * Renders a component's files for a control plane. The pod mounts a copy in a directory named after
 * the content's digest, so the running process never sees a change, and a manifest that is rolled
 * back finds its previous files. Backups read the files at `partPath`.
 */
export const renderPartFiles = (
  component: FlaggedComponent,
  files: readonly LoadedPartFile[],
  flags: Readonly<Record<string, string>>,
): ManagedFile[] => {
  if (files.length === 0) return []

  const componentName = binaryByComponent[component]
  const directory = `${mountedDir}/${componentName}-${computeShortDigest(files.map(({ name, content }) => [name, content]))}`
  const encryptionConfig = files.find(
    ({ name }) => partPath(name) === flags['encryption-provider-config'],
  )

  const patch = {
    ...(encryptionConfig
      ? {
          metadata: {
            annotations: { [encryptionAnnotation]: computeShortDigest(encryptionConfig.content) },
          },
        }
      : {}),
    spec: { volumes: [{ name: filesVolume, hostPath: { path: directory } }] },
  }

  return [
    ...files.flatMap(({ name, content, isSecret }) => [
      { path: partPath(name), content, mode: 0o600, isSecret },
      { path: `${directory}/${name}`, content, mode: 0o600, isSecret: true },
    ]),
    {
      path: `${kubeadmPatchesDir}/${componentName}${optionalPatchMark}files+strategic.yaml`,
      content: formatYaml(patch),
      mode: 0o600,
    },
  ]
}
