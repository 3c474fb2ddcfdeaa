import { guestScript } from '../machine/guest-script.js'
import { libexec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { apiGateUnit } from '../render/api-health-gate.js'
import { etcdGateUnit } from '../render/etcd-health-gate.js'
import { adoptedStamp } from './stamp.js'

/** Units of earlier versions, and their successors. */
const formerUnits: readonly (readonly [former: string, successor: string])[] = [
  ['quorate-api-door.service', apiGateUnit],
  ['quorate-etcd-door.service', etcdGateUnit],
]

const formerPaths = [
  `${libexec}/api-door`,
  `${libexec}/etcd-door`,
  `${libexec}/proxy-alive`,
  '/etc/haproxy/sessions.lua',
  // It belongs to the group system:masters, whose permissions cannot be revoked.
  '/etc/kubernetes/super-admin.conf',
]

/** All files that earlier versions of quorate wrote and that are no longer used. */
export const formerFiles = [...formerUnits.map(([unit]) => `/etc/systemd/system/${unit}`), ...formerPaths]

/** On an adopted machine, a file with such a name is its owner's. For example, kube-vip often mounts super-admin.conf. */
export const hasFormerFiles = ({ files }: MachineFacts): boolean =>
  files[adoptedStamp] === undefined && formerFiles.some((path) => files[path] !== undefined)

/** Replaces former units with their successors and removes their files. Can be repeated. */
export const removeFormerFiles = guestScript('install/remove-former-files.sh', {
  units: formerUnits.map((pair) => pair.join(' ')).join('\n'),
  files: formerPaths.join(' '),
})
