// Which test file belongs to which project of vitest.
import { readdirSync } from 'node:fs'

/** The directories of test/ whose tests create machines, each with its project. */
const machineProjectByDirectory = {
  'in-use': 'in-use',
  e2e: 'lab',
  changes: 'changes',
  vm: 'vm',
  'vm-drill': 'vm-drill',
  'whole-drill': 'whole-drill',
  years: 'years',
  'known-problems': 'known-problems',
}

export const machineProjects = Object.values(machineProjectByDirectory)

/** The project of a file, by its path from the root of the clone. */
export const projectOf = (file) => {
  const directory = file.split('/')[1]
  if (directory in machineProjectByDirectory) return machineProjectByDirectory[directory]
  if (directory === 'package') return directory
  if (/^test\/backup\/bucket(-rules)?\.real\.test\.ts$/.test(file)) return 's3'
  if (/^test\/real\/(suites|pacemaker-files|without-root)\.test\.ts$/.test(file)) return 'debian'
  if (file === 'test/drain/generated.real.test.ts') return 'drains'
  if (directory === 'real' || file.endsWith('.real.test.ts')) return 'real'
  if (file.endsWith('.system.timed.test.ts')) return 'system-timed'
  if (file.endsWith('.system.test.ts')) return 'system'

  return file.endsWith('.timed.test.ts') ? 'timed' : 'unit'
}

export const testFiles = () =>
  readdirSync(new URL('../../test', import.meta.url), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name}`)
    .sort()
