// Builds the CIS benchmark controls for file permissions and ownership.

import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { FileMode } from '../../observe/cis/facts.js'
import { type Control, type ControlTest, evaluateSources } from './control.js'

/** Selects the files that a control covers, and the machines on which to look for them. */
export interface FileSelector {
  /** For titles, such as "The scheduler's manifest". */
  name: string
  on(cluster: Cluster): MachineSpec[]
  matches(file: FileMode): boolean
}

export const selectFiles = (
  name: string,
  on: FileSelector['on'],
  pattern: RegExp,
): FileSelector => ({
  name,
  on,
  matches: ({ path, isDirectory }) => !isDirectory && pattern.test(path),
})

/** Above this number, compliant files are only counted. Violations are always listed. */
const maxListedFiles = 3

const buildFileTest = (
  selector: FileSelector,
  isCompliant: (file: FileMode) => boolean,
  describe: (file: FileMode) => string,
  fixCommand: string,
): ControlTest => ({
  run: (facts) => {
    const names = selector.on(facts.cluster).map(({ name }) => name)
    const responses = facts.files.filter(({ source }) => names.includes(source))

    return evaluateSources(responses, (machineFiles) => {
      const matches = machineFiles.filter(selector.matches)
      if (matches.length === 0) return undefined

      const formatFile = (file: FileMode): string => `${file.path} ${describe(file)}`
      const violations = matches.filter((file) => !isCompliant(file))
      if (violations.length > 0) return [false, violations.map(formatFile).join(', ')]
      if (matches.length <= maxListedFiles) return [true, matches.map(formatFile).join(', ')]

      const distinctValues = [...new Set(matches.map(describe))].sort()
      return [true, `${matches.length} files: ${distinctValues.join(', ')}`]
    })
  },
  absent: 'no machine of the cluster has such a file',
  remedy: `run on the machine: ${fixCommand} FILE`,
})

const formatMode = (mode: number): string => mode.toString(8).padStart(4, '0')

export const modeControl = (id: string, selector: FileSelector, maxMode: number): Control => ({
  id,
  title: `${selector.name}: no rights beyond ${formatMode(maxMode)}`,
  test: buildFileTest(
    selector,
    ({ mode }) => (mode & 0o777 & ~maxMode) === 0,
    ({ mode }) => formatMode(mode),
    `chmod ${formatMode(maxMode)}`,
  ),
})

export const testFileOwner = (selector: FileSelector, desiredOwner: string): ControlTest =>
  buildFileTest(
    selector,
    ({ owner }) => owner === desiredOwner,
    ({ owner }) => owner,
    `chown ${desiredOwner}`,
  )

export const ownerControl = (id: string, selector: FileSelector, user = 'root'): Control => ({
  id,
  title: `${selector.name}: owned by ${user}`,
  test: testFileOwner(selector, `${user}:${user}`),
})
