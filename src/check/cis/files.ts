import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { FileMode } from '../../observe/cis/facts.js'
import { type Control, evaluateEach, type Test } from './control.js'

/** Some files on some machines. */
export interface Files {
  /** For titles, such as "The scheduler's manifest". */
  name: string
  on(cluster: Cluster): MachineSpec[]
  matches(file: FileMode): boolean
}

export const files = (name: string, on: Files['on'], pattern: RegExp): Files => ({
  name,
  on,
  matches: ({ path, isFolder }) => !isFolder && pattern.test(path),
})

/** More good files than this are counted. Each bad one is named. */
const mostNamed = 3

const testOf = (
  which: Files,
  isGood: (file: FileMode) => boolean,
  show: (file: FileMode) => string,
  command: string,
): Test => ({
  run: (facts) => {
    const names = which.on(facts.cluster).map(({ name }) => name)
    const responses = facts.files.filter(({ source }) => names.includes(source))
    return evaluateEach(responses, (all) => {
      const found = all.filter(which.matches)
      if (found.length === 0) return undefined

      const bad = found.filter((file) => !isGood(file))
      if (bad.length === 0 && found.length > mostNamed) {
        return [true, `${found.length} files: ${[...new Set(found.map(show))].sort().join(', ')}`]
      }

      return [
        bad.length === 0,
        (bad.length > 0 ? bad : found).map((file) => `${file.path} ${show(file)}`).join(', '),
      ]
    })
  },
  absent: 'no machine of the cluster has such a file',
  remedy: `run on the machine: ${command} FILE`,
})

const octal = (mode: number): string => mode.toString(8).padStart(4, '0')

export const modeControl = (id: string, which: Files, most: number): Control => ({
  id,
  title: `${which.name}: no rights beyond ${octal(most)}`,
  test: testOf(
    which,
    ({ mode }) => (mode & 0o777 & ~most) === 0,
    ({ mode }) => octal(mode),
    `chmod ${octal(most)}`,
  ),
})

export const ownedBy = (which: Files, desired: string): Test =>
  testOf(
    which,
    ({ owner }) => owner === desired,
    ({ owner }) => owner,
    `chown ${desired}`,
  )

export const ownerControl = (id: string, which: Files, user = 'root'): Control => ({
  id,
  title: `${which.name}: owned by ${user}`,
  test: ownedBy(which, `${user}:${user}`),
})
