// Finds the files that control plane flags name, such as an audit policy, so that `quorate adopt`
// can copy them for `spec.controlPlane.files`.

import { posix } from 'node:path'
import type { FlaggedComponent } from '../../../model/cluster.js'
import { findHostFileText } from '../../../model/discovery.js'
import { controlPlaneSettings } from '../../../model/settings/control-plane.js'
import { localPaths } from '../../../model/settings/field-types.js'
import type { Draft, Host } from './draft.js'
import { etcdClientFiles, staticPods } from './kubeadm-defaults.js'
import {
  findStaticPodManifest,
  getManifestFlag,
  type Manifest,
  resolveHostPath,
} from './manifest.js'

export const flaggedComponents: readonly FlaggedComponent[] = [
  'apiServer',
  'controllerManager',
  'scheduler',
]

/** The flags of `controlPlane.files`, each with whether its file is secret. */
const fileFlags = (component: FlaggedComponent): [flag: string, isSecret: boolean][] =>
  Object.entries(controlPlaneSettings.files.unwrap().shape[component].unwrap().shape)
    .filter(([flag]) => flag !== 'others')
    .map(([flag, schema]) => [flag, localPaths.get(schema.unwrap())?.holds === 'secret'])

export const findFlagFilePath = (manifest: Manifest, flag: string): string | undefined =>
  resolveHostPath(manifest, getManifestFlag(manifest, flag) ?? '')?.hostPath

/**
 * The paths of the files on a control plane that a cluster file needs in full. Discovery reads them
 * without their secrets, or not at all.
 */
export const listFlagFiles = (host: Host): string[] =>
  flaggedComponents.flatMap((component) => {
    const manifest = findStaticPodManifest(host, component)
    const flags = [...fileFlags(component).map(([flag]) => flag), ...Object.keys(etcdClientFiles)]
    return manifest ? flags.flatMap((flag) => findFlagFilePath(manifest, flag) ?? []) : []
  })

/**
 * Whether a configuration file references other files, which a copy in another directory would not
 * find. The paths in an AuthenticationConfiguration are URL paths.
 */
const referencesOtherFiles = (flag: string, text: string): boolean =>
  flag !== 'authentication-config' &&
  /^[\s-]*"?(path|\w+File|caBundle|client(Key|Cert)|certificate-authority|client-(certificate|key))"?: *["']?[^\s"']/m.test(
    text,
  )

/**
 * Copies the files that flags name to this computer. Returns their paths by flag. A file that names
 * further files stays on the machines, with its flag and its volume.
 */
export const copyFlagFiles = (
  draft: Draft,
  component: FlaggedComponent,
  manifests: readonly Manifest[],
): Record<string, string> => {
  const copies = fileFlags(component).flatMap(([flag, isSecret]) => {
    const sources = manifests
      .filter((manifest) => getManifestFlag(manifest, flag))
      .map((manifest) => ({
        ...manifest,
        text: findHostFileText(manifest.host, findFlagFilePath(manifest, flag)),
      }))
    const [first] = sources
    if (!first) return []

    const name = `${getManifestFlag(first, flag)} (--${flag} of ${staticPods[component]})`
    for (const { host, text } of sources) {
      if (text === undefined) {
        draft.obstacles.push({
          machine: host.name,
          what: `${name} cannot be read`,
          next: 'restore the file, and its volume in the manifest',
        })
      } else if (first.text !== undefined && text !== first.text) {
        draft.obstacles.push({
          machine: host.name,
          what: `${name} differs from that on ${first.host.name}`,
          next: 'make it the same on all control planes',
        })
      }
    }

    if (first.text === undefined || referencesOtherFiles(flag, first.text)) return []

    const baseName = flag === 'config' ? 'scheduler-config' : flag.replace(/-file$/, '')
    const file = `${baseName}${posix.extname(getManifestFlag(first, flag) ?? '')}`
    const path = posix.join(isSecret ? draft.directories.secret : draft.directories.plain, file)
    draft.files.push({ path, text: first.text })
    return [[flag, path]]
  })

  return Object.fromEntries(copies)
}
