// Installs the packages that a cluster can serve without, such as tar.

import { discardError } from '../../../base/trace.js'
import {
  auxiliaryGroups,
  formatInstallCommand,
  formatPackageLines,
  listCommands,
} from '../../../machine/host-commands.js'
import type { Machine } from '../../../machine/machine.js'
import { retryAfterPackageLock } from '../../../machine/package-lock.js'
import { packageScript } from '../../../machine/package-script.js'
import { isConnectionError } from '../../../machine/ssh-errors.js'
import type { Emit } from '../../../model/event.js'
import { problem } from '../../../model/problem.js'

type Host = Pick<Machine, 'name' | 'sh'>

const listAbsentCommands = async (host: Host, commands: readonly string[]): Promise<string[]> => {
  const { stdout } = await host.sh(
    `for name in ${commands.join(' ')}; do command -v $name > /dev/null || echo $name; done`,
  )

  return stdout.split('\n')
}

/** Warns with host-lacks-programs if the installation fails, as it does on an offline host. */
export const installAuxiliaryPackages = async (
  host: Host,
  emit: Emit,
  signal?: AbortSignal,
): Promise<void> => {
  const commands = listCommands(auxiliaryGroups)
  const absent = await listAbsentCommands(host, [...commands, 'apt-get'])
  const missing = commands.filter((command) => absent.includes(command))
  if (missing.length === 0) return

  const script = packageScript('install/packages.sh', {
    wanted: formatPackageLines(auxiliaryGroups),
    archive: '',
  })

  try {
    await retryAfterPackageLock(host, () => host.sh(script, { timeoutMs: 600_000 }), { signal })
  } catch (error) {
    if (signal?.aborted || isConnectionError(error)) throw error
    discardError(error)

    const command = formatInstallCommand(absent.includes('apt-get') ? 'dnf' : 'apt', missing)
    const data = { programs: missing.join(', '), command }
    const context = { machine: host.name, severity: 'warning' } as const
    emit({ type: 'warned', problem: problem('host-lacks-programs', data, context) })
  }
}
