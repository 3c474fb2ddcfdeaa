import type { Cluster, MachineSpec } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { HostFacts } from './facts.js'

/** A host and its planned role. */
export interface PreflightInput {
  cluster: Cluster
  machine: MachineSpec
  facts: HostFacts
  allowUntestedOs: boolean
}

/** Returns errors, which prevent the installation, and warnings. */
export type Rule = (subject: PreflightInput) => Problem[]

type Data = Problem['data']

export const error = (
  { machine }: Pick<PreflightInput, 'machine'>,
  name: ProblemName,
  data: Data = {},
): Problem => problem(name, data, { machine: machine.name })

export const warning = (
  { machine }: Pick<PreflightInput, 'machine'>,
  name: ProblemName,
  data: Data = {},
): Problem => problem(name, data, { machine: machine.name, severity: 'warning' })
