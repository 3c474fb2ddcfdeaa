// Turns doctor's input into the sites that its rules examine: one for each Ansible inventory, or
// else a single one. The files that no playbook deploys belong to every site.

import { posix } from 'node:path'
import { groupBy } from '../base/group-by.js'
import type { Discovery } from '../model/discovery.js'
import type { SourceFile } from './analyzer.js'
import { type AnsibleCluster, readAnsible } from './ansible/clusters.js'
import { renderSampleTemplate } from './embedded/jinja.js'
import { createUnpacker, isConfiguration } from './embedded/unpack.js'
import { describeExceededLimit, type OpenSite, openSite } from './site.js'

const mayRenderConfiguration = (file: SourceFile): boolean =>
  isConfiguration({ ...file, text: renderSampleTemplate(file.text).text })

export const openSites = (discovery: Discovery, apiBackends: readonly string[]): OpenSite[] => {
  const files = discovery.hosts.flatMap(({ name, live, files: hostFiles }) =>
    live ? [] : hostFiles.map((file): SourceFile => ({ ...file, host: name || undefined })),
  )
  if (files.length === 0) return [openSite(discovery, apiBackends)]

  const ansible = readAnsible(files.filter((file) => !describeExceededLimit(file)))
  const unexamined = [
    ...discovery.unexamined,
    ...ansible.unexamined,
    ...ansible.disabledFiles.filter(mayRenderConfiguration).map(({ path }) => ({
      what: path,
      reason: 'its task is skipped on every host of the inventory',
    })),
  ]

  // A directory with playbooks, tasks or variables is not the copy of a host.
  const ansibleDirectories = new Set([...ansible.readPaths].map(posix.dirname))
  const otherFiles = ansible.otherFiles.map((file) =>
    file.origin || ansibleDirectories.has(posix.dirname(file.path))
      ? { ...file, host: undefined }
      : file,
  )

  const unpack = createUnpacker(unexamined)
  const sharedFiles = [...otherFiles.flatMap(unpack), ...files.filter(describeExceededLimit)]

  const open = ({ inventory, files: deployed }: AnsibleCluster): OpenSite => {
    const byHost = groupBy([...deployed.flatMap(unpack), ...sharedFiles], ({ host }) => host ?? '')
    const hosts = [
      ...discovery.hosts.filter((host) => host.live || host.files.length === 0),
      ...[...byHost].map(([name, hostFiles]) => ({ name, files: hostFiles })),
    ]

    return openSite({ ...discovery, hosts, unexamined }, apiBackends, {
      inventory,
      outerFiles: [...deployed, ...otherFiles],
      ansiblePaths: ansible.readPaths,
    })
  }

  const { clusters } = ansible
  return (clusters.length > 0 ? clusters : [{ inventory: undefined, files: [] }]).map(open)
}
