// Merges the "parts" of a control plane component: the flags, environment variables and files that
// each feature and the user add to it (see part.ts).

import { dirname } from 'node:path'
import { encryptionControlPlane } from '../features/encryption/render.js'
import { hardenedControlPlane } from '../features/hardening/render/profile.js'
import type { Cluster, FlaggedComponent, MachineSpec } from '../model/cluster.js'
import { authenticationPart } from './authentication.js'
import { cloudControlPlane } from './cloud.js'
import type { ComponentPart, Feature } from './part.js'
import { partsDir } from './part.js'
import { apiServerProxy } from './proxy.js'
import { userAuditLog, userFiles } from './user-files.js'

/**
 * Each feature that adds to the control plane. A later one replaces flags, variables and files of
 * the same name.
 */
const features: readonly Feature[] = [
  encryptionControlPlane,
  hardenedControlPlane,
  apiServerProxy,
  cloudControlPlane,
]

/**
 * The audit log directory to mount. A user who puts the policy on the machines mounts it
 * themselves.
 */
const auditDirectory = ({
  'audit-policy-file': policy,
  'audit-log-path': log,
}: Record<string, string>): string[] =>
  policy?.startsWith(`${partsDir}/`) && log?.startsWith('/') ? [dirname(log)] : []

/**
 * What all features add to a component. Its flags include the user's. `machine` is undefined for a
 * hosted control plane.
 */
export const mergeComponentParts = (
  cluster: Cluster,
  component: FlaggedComponent,
  machine?: MachineSpec,
): Required<ComponentPart> => {
  const parts = [userAuditLog, ...features, userFiles, authenticationPart].map(
    (feature) => feature(cluster, machine)[component] ?? {},
  )

  const flags: Record<string, string> = Object.assign(
    {},
    ...parts.map(({ flags }) => flags),
    cluster.extraArgs?.[component],
  )

  const allFiles = parts.flatMap(({ files = [] }) => files)
  const filesByName = new Map(allFiles.map((file) => [file.name, file]))

  return {
    flags,
    environment: Object.assign({}, ...parts.map(({ environment }) => environment)),
    files: [...filesByName.values()],
    writes: [...new Set([...parts.flatMap(({ writes = [] }) => writes), ...auditDirectory(flags)])],
  }
}
