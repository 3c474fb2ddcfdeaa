// Says how to raise a limit of the kernel that a component has reached.

import { formatSshHint } from '../../machine/ssh-hint.js'
import type { KernelLimit } from '../../observe/components/kernel-limits.js'
import type { StepContext } from '../context.js'

/** Returns the template of a hint. The new values build on the present ones, which can be high. */
export const adviseOnLimit = (
  { cluster, fleet }: StepContext,
  machine: string,
  { sysctls = {}, action }: KernelLimit,
): string => {
  const settings = Object.entries(sysctls)
    .map(([name, amount]) => `${name}=$(($(sysctl -n ${name}) + ${amount}))`)
    .join(' ')

  // The machines of a lab share the kernel of this computer, and cannot change its limits.
  if (fleet.isLab) {
    return `on this computer, ${action ?? `run as root: sysctl -w ${settings}`}. Then: {apply}`
  }
  if (action) return `on ${machine}, ${action}. Then: {apply}`

  // At boot, the file with the last name wins.
  const path = `/etc/sysctl.d/zz-${Object.keys(sysctls)[0]}.conf`
  return `${formatSshHint(cluster, machine, `sysctl -w ${settings} > ${path}`)} && {apply}`
}
