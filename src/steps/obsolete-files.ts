import { guestScript } from '../machine/guest-script.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { apiGateUnit } from '../render/api-health-gate.js'
import { containerdMainConfigPath } from '../render/containerd.js'
import { etcdGateUnit } from '../render/etcd-health-gate.js'
import { adoptedStamp } from './stamp.js'

/** The systemd units of earlier quorate versions, and their successors. */
const obsoleteUnits: readonly (readonly [previous: string, successor: string])[] = [
  ['quorate-api-door.service', apiGateUnit],
  ['quorate-etcd-door.service', etcdGateUnit],
]

const obsoletePaths = [
  `${libexec}/api-door`,
  `${libexec}/etcd-door`,
  `${libexec}/proxy-alive`,
  '/etc/haproxy/sessions.lua',
  // Its user is in the group system:masters, whose permissions cannot be revoked.
  '/etc/kubernetes/super-admin.conf',
]

/** All files that earlier versions of quorate wrote and that are no longer used. */
export const obsoleteFiles = [
  ...obsoleteUnits.map(([unit]) => `/etc/systemd/system/${unit}`),
  ...obsoletePaths,
]

/**
 * Whether a machine has obsolete files. Always false for an adopted machine, where files with these
 * names belong to the user. For example, kube-vip often mounts super-admin.conf.
 */
export const hasObsoleteFiles = ({ files }: MachineFacts): boolean =>
  files[adoptedStamp] === undefined && obsoleteFiles.some((path) => files[path] !== undefined)

/**
 * An idempotent script that replaces obsolete units with their successors and removes the files.
 */
export const removeObsoleteFilesScript = guestScript('install/remove-old-files.sh', {
  units: obsoleteUnits.map((pair) => pair.join(' ')).join('\n'),
  files: obsoletePaths.join(' '),
})

/**
 * Whether quorate's file stands in for the containerd configuration of the host's owner. The new
 * files merge that with quorate's settings, so it must return before containerd restarts.
 */
export const hasReplacedContainerdConfig = (
  { written }: MachineFacts,
  desiredFiles: readonly ManagedFile[],
): boolean =>
  written.includes(containerdMainConfigPath) &&
  !desiredFiles.some(({ path }) => path === containerdMainConfigPath)

export const returnContainerdConfigScript = guestScript('install/return-containerd-config.sh', {
  config: containerdMainConfigPath,
})
