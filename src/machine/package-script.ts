import { guestFile } from '../package.js'
import { guestScript } from './guest-script.js'

/** Like `guestScript`, for a script that uses the package manager of its host. */
export const packageScript = (
  path: string,
  parameters: Parameters<typeof guestScript>[1] = {},
): string =>
  guestScript(
    path,
    { ...parameters, lock_holder: guestFile('packages/lock-holder.pl') },
    'packages/apt.sh',
    'packages/dnf.sh',
  )
