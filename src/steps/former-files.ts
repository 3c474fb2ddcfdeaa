import { guestScript } from '../machine/guest-script.js'
import { libexec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { apiGateUnit } from '../render/api-health-gate.js'
import { etcdGateUnit } from '../render/etcd-health-gate.js'
import { adoptedStamp } from './stamp.js'

/** Units of earlier versions, and their successors. */
const previousUnits: readonly (readonly [previous: string, successor: string])[] = [
  ['quorate-api-door.service', apiGateUnit],
  ['quorate-etcd-door.service', etcdGateUnit],
]

const previousPaths = [
  `${libexec}/api-door`,
  `${libexec}/etcd-door`,
  `${libexec}/proxy-alive`,
  '/etc/haproxy/sessions.lua',
  // It belongs to the group system:masters, whose permissions cannot be revoked.
  '/etc/kubernetes/super-admin.conf',
]

/** All files that earlier versions of quorate wrote and that are no longer used. */
export const previousFiles = [
  ...previousUnits.map(([unit]) => `/etc/systemd/system/${unit}`),
  ...previousPaths,
]

/**
 * On an adopted machine, a file with such a name is its owner's. For example, kube-vip often mounts
 * super-admin.conf.
 */
export const hasPreviousFiles = ({ files }: MachineFacts): boolean =>
  files[adoptedStamp] === undefined && previousFiles.some((path) => files[path] !== undefined)

/** Replaces previous units with their successors and removes their files. Can be repeated. */
export const removePreviousFiles = guestScript('install/remove-former-files.sh', {
  units: previousUnits.map((pair) => pair.join(' ')).join('\n'),
  files: previousPaths.join(' '),
})
