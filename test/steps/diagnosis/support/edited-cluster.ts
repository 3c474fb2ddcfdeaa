// A context for the default cluster, whose machines print given facts and have given edits.

import { recordPath } from '../../../../src/steps/edits/last-written.js'
import { demo } from '../../../support/demo.js'
import { toOutput } from './outputs.js'

export interface MachineState {
  facts: string[]
  isOff?: boolean
  /** The line that somebody has added to each file, the oldest edit first. */
  edits?: Record<string, string>
}

const written = 'port: 6443\n'

const createMachine = (name: string, { facts, isOff, edits = {} }: MachineState) => {
  const editFacts = Object.keys(edits).map((path, i) => `edited ${path}\nchanged ${path} ${i}`)

  return {
    name,
    read: async (path: string) => {
      if (path in edits) return `${written}${edits[path]}\n`
      return path.startsWith(recordPath('')) ? written : undefined
    },
    sh: async () => ({ stdout: isOff ? '' : toOutput(...facts, ...editFacts) }),
  }
}

export const createEditedCluster = (
  machines: Record<string, MachineState>,
  { hasQuorum = true, hasApi = true, isLab = false, cluster = demo } = {},
) => ({
  cluster,
  etcd: hasQuorum ? [{ client: { memberList: async () => [] } }] : [],
  api: async () => (hasApi ? {} : undefined),
  desired: async () => [],
  fleet: { isLab, machine: (name) => createMachine(name, machines[name] ?? { facts: [] }) },
})
