import { guestScript } from '../machine/guest-script.js'
import { managers } from '../virtual-ip/managers.js'

/** The facts to collect on a machine. */
export interface MachineFactsQuery {
  /** Files whose sha256 is calculated. */
  files: readonly string[]
  /** Directories in which all files count as `files`. */
  directories?: readonly string[]
  /** Files whose existence is checked, such as a growing database. */
  exists?: readonly string[]
  /**
   * Configuration files to check for quorate's first line, which shows whether quorate wrote them.
   */
  written?: readonly string[]
  /** systemd units. */
  units: readonly string[]
}

/** Shell text that prints all facts in one round trip, for `parseMachineFacts`. */
export const buildMachineScript = ({
  files,
  directories = [],
  exists = [],
  written = [],
  units,
}: MachineFactsQuery): string =>
  guestScript('observe/machine-facts.sh', {
    files: files.join('\n'),
    folders: directories.join('\n'),
    present: exists.join('\n'),
    written: written.join('\n'),
    units: units.join('\n'),
    // The units of the virtual IP manager: keepalived or Pacemaker.
    managing: units
      .filter((unit) => managers.some((manager) => manager.units.includes(unit)))
      .join(' '),
  })
