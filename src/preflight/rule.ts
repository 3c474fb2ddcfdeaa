import type { Cluster, MachineSpec } from '../model/cluster.js'
import { buildUncheckedProblem, type Problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { ProblemData, ProblemNameWith } from '../model/problem-data.js'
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

type Subject = Pick<PreflightInput, 'machine'>

interface HostProblemFactory {
  (subject: Subject, name: ProblemNameWith<'machine'>): Problem
  <Name extends ProblemName>(
    subject: Subject,
    name: Name,
    data: ProblemData<Name, 'machine'>,
  ): Problem
}

export const error: HostProblemFactory = (
  { machine }: Subject,
  name: ProblemName,
  data: Problem['data'] = {},
): Problem => buildUncheckedProblem(name, data, { machine: machine.name })

export const warning: HostProblemFactory = (
  { machine }: Subject,
  name: ProblemName,
  data: Problem['data'] = {},
): Problem => buildUncheckedProblem(name, data, { machine: machine.name, severity: 'warning' })
