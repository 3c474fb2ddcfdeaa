import type { Permissions } from '../operate/options.js'
import type { CommandInput, FlagSpec } from './command.js'

export const overwriteFlag: FlagSpec = {
  flags: '--overwrite',
  about: 'Replace files and objects that somebody changed by hand, and set their versions aside',
}

export const acceptLossFlag: FlagSpec = {
  flags: '--accept-loss',
  about: 'Continue even if an application loses its last replica, a volume or an address',
}

export const parsePermissionFlags = ({ flags }: CommandInput): Permissions => ({
  overwrite: flags.overwrite === true,
  acceptLoss: flags.acceptLoss === true,
})
