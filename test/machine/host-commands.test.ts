import { expect, it } from 'vitest'
import { formatInstallCommand } from '../../src/machine/host-commands.js'

it.each([
  ['apt', 'apt-get install -y util-linux mount iproute2 tar'],
  ['dnf', 'dnf install -y util-linux iproute tar'],
] as const)('names each missing package once for %s', (packageManager, command) => {
  expect(formatInstallCommand(packageManager, ['flock', 'umount', 'ip', 'bridge', 'tar'])).toBe(
    command,
  )
})
