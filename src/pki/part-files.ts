// Loads the files of control plane "parts": the flags and files that a feature adds to a component,
// such as an audit policy or an encryption configuration.

import type { HostedSecrets } from '../features/hosted/render/names.js'
import type { Cluster, FlaggedComponent, MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { mergeComponentParts } from '../render/control-plane-parts.js'
import { binaryByComponent, components, type KeyStore, type PartFile } from '../render/part.js'
import { type LoadedPartFile, renderPartFiles } from '../render/part-files.js'
import { NotIssued } from './leaves.js'

const readPartFile = async (file: PartFile, keys: KeyStore): Promise<LoadedPartFile> => {
  if ('content' in file) return { ...file, isSecret: false }
  const content = await file.secret(keys)
  if (content === undefined) throw new NotIssued(file.name)
  return { name: file.name, content, isSecret: true }
}

const readPartFiles = (files: readonly PartFile[], keys: KeyStore): Promise<LoadedPartFile[]> =>
  Promise.all(files.map((file) => readPartFile(file, keys)))

/**
 * The files that features add to the components of a machine. Throws NotIssued if a secret does not
 * exist yet.
 */
export const loadPartFiles = async (
  cluster: Cluster,
  machine: MachineSpec,
  keys: KeyStore,
): Promise<ManagedFile[]> => {
  if (!machine.roles.includes('control-plane')) return []

  const loadComponentFiles = async (component: FlaggedComponent): Promise<ManagedFile[]> => {
    const { files, flags } = mergeComponentParts(cluster, component, machine)
    return renderPartFiles(component, await readPartFiles(files, keys), flags)
  }

  return (await Promise.all(components.map(loadComponentFiles))).flat()
}

/**
 * Adds the files of features to a hosted control plane, where each component's Secret holds them
 * next to its certificates.
 */
export const withPartFiles = async (
  cluster: Cluster,
  secrets: HostedSecrets,
  keys: KeyStore,
): Promise<HostedSecrets> => {
  const result = { ...secrets }
  for (const component of components) {
    const componentName = binaryByComponent[component]
    const files = await readPartFiles(mergeComponentParts(cluster, component).files, keys)
    result[componentName] = {
      ...secrets[componentName],
      ...Object.fromEntries(files.map(({ name, content }) => [name, content])),
    }
  }

  return result
}
