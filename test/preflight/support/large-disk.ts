import { diskNeeds } from '../../../src/preflight/rules/resources.js'

/** What free-space.sh prints on a host with one large disk. */
export const largeDisk = Object.keys(diskNeeds)
  .map((directory) => `space ${directory} 50000000000 /dev/a /\n`)
  .join('')
