// Turns the user's changes to one kubeadm static pod into the extraArgs, files and patches of a
// cluster file, for `quorate adopt`.

import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { formatYaml } from '../../../base/format-yaml.js'
import type { Mapping } from '../../../base/merge.js'
import { type Draft, findCommonEntries } from './draft.js'
import { copyFlagFiles } from './flag-files.js'
import { isKubeadmVolume, type StaticPod, staticPods } from './kubeadm-defaults.js'
import { getManifestFlag, type Manifest, resolveHostPath } from './manifest.js'
import { findUserFlags } from './pod-flags.js'
import { buildUserPatch } from './pod-patch.js'

/** The user's settings of one control plane component, as fields of the cluster file. */
export interface PodSettings {
  extraArgs: Record<string, string>
  files: Record<string, string>
  patches: string[]
}

/**
 * The volumes of single files that were copied, and that of the audit log, which quorate mounts at
 * the same path.
 */
const findReplacedVolumes = (manifest: Manifest, files: Record<string, string>): Set<string> => {
  const auditLogPath = files['audit-policy-file']
    ? getManifestFlag(manifest, 'audit-log-path')
    : undefined
  const paths = [
    ...Object.keys(files).map((flag) => getManifestFlag(manifest, flag)),
    ...(auditLogPath?.startsWith('/') ? [auditLogPath, posix.dirname(auditLogPath)] : []),
  ]

  return new Set(
    manifest.container.volumeMounts?.flatMap(({ name, mountPath }) =>
      paths.includes(posix.resolve(mountPath)) ? [name] : [],
    ),
  )
}

const requireSameOnAllHosts = (
  draft: Draft,
  pod: StaticPod,
  customisations: readonly { manifest: Manifest; flags: Mapping; patch: Mapping | undefined }[],
): void => {
  const [first, ...others] = customisations
  if (!first) return

  for (const { manifest, flags, patch } of others) {
    const common = findCommonEntries([first.flags, flags])
    const names = Object.keys({ ...first.flags, ...flags })
      .filter((name) => !(name in common))
      .map((name) => `--${name}`)
    const differences = [
      ...names,
      ...(isDeepStrictEqual(patch, first.patch) ? [] : ['volumes, variables, resources or probes']),
    ]
    if (differences.length === 0) continue

    const description = `${staticPods[pod]} differs from that on ${first.manifest.host.name} in ${differences.join(', ')}, and a cluster file has one setting for all`
    draft.obstacles.push({
      machine: manifest.host.name,
      what: description,
      next: `make ${manifest.path} the same on all control planes`,
    })
  }
}

/** Compares the manifests of all control planes with kubeadm's, and with each other. */
export const podSettings = (
  draft: Draft,
  pod: StaticPod,
  manifests: readonly Manifest[],
  dnsDomain: string,
): PodSettings => {
  const files = pod === 'etcd' ? {} : copyFlagFiles(draft, pod, manifests)
  const customisations = manifests.map((manifest) => ({
    manifest,
    flags: findUserFlags(draft, pod, manifest, dnsDomain),
    patch: buildUserPatch(draft, pod, manifest, findReplacedVolumes(manifest, files)),
  }))

  requireSameOnAllHosts(draft, pod, customisations)
  const [first] = customisations
  if (!first) return { extraArgs: {}, files, patches: [] }

  const { manifest, patch } = first
  const flags = Object.entries(first.flags).filter(([name]) => !(name in files))

  const auditLogPath = files['audit-policy-file']
    ? getManifestFlag(manifest, 'audit-log-path')
    : undefined
  const logOnHost = auditLogPath && resolveHostPath(manifest, auditLogPath)?.hostPath
  if (logOnHost && logOnHost !== auditLogPath) {
    draft.notes.push(
      `The audit log continues in ${auditLogPath} on the control planes, instead of ${logOnHost}.`,
    )
  }

  // quorate's default keeps only ten old audit logs, so set 0 (unlimited) explicitly.
  if (auditLogPath?.startsWith('/') && !first.flags['audit-log-maxbackup']) {
    flags.push(['audit-log-maxbackup', ['0']])
  }

  const replaced = findReplacedVolumes(manifest, files)
  const mountedPaths = manifest.spec.volumes?.flatMap(({ name, hostPath }) =>
    hostPath && !isKubeadmVolume(name) && !replaced.has(name) ? [hostPath.path] : [],
  )

  const flagPaths = flags.flatMap(([name, values]) =>
    name === 'audit-log-path'
      ? []
      : values.flatMap((value) => resolveHostPath(manifest, value)?.hostPath ?? []),
  )

  const hostOnlyPaths = [...new Set([...(mountedPaths ?? []), ...flagPaths])].filter(
    (path) => !/^\/etc\/kubernetes\/pki\/(ca\.crt|sa\.pub)$/.test(path),
  )
  if (hostOnlyPaths.length > 0) {
    draft.notes.push(
      `${staticPods[pod]} uses ${hostOnlyPaths.join(', ')} on its machine. Copy these to a new control plane before you add it.`,
    )
  }

  // extraArgs holds one value per flag, so a JSON patch appends the other values.
  const appendOperations = flags.flatMap(([name, values]) =>
    values.slice(1).map((value) => ({
      op: 'add',
      path: '/spec/containers/0/command/-',
      value: `--${name}=${value}`,
    })),
  )

  const patches = Object.entries({
    strategic: patch,
    json: appendOperations.length > 0 ? appendOperations : undefined,
  }).flatMap(([type, content]) => {
    if (!content) return []

    const path = posix.join(draft.directories.plain, `${staticPods[pod]}+${type}.yaml`)
    draft.files.push({
      path,
      text: formatYaml(content, { lineWidth: 0, aliasDuplicateObjects: false }),
    })

    return [path]
  })

  return {
    extraArgs: Object.fromEntries(flags.map(([name, [value = '']]) => [name, value])),
    files,
    patches,
  }
}
