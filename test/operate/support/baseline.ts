import type { CheckResult } from '../../../src/model/check.js'
import type { Plan, PlannedStep } from '../../../src/model/plan.js'
import type { Problem } from '../../../src/model/problem.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import type { Baseline } from '../../../src/operate/change/baseline.js'
import type { Intent } from '../../../src/operate/change/command.js'
import { demo } from '../../support/demo.js'
import { buildChangeRecord } from './state-root.js'

export const passingCheck = (id: string): CheckResult => ({
  id,
  claim: id,
  verdict: 'True',
  evidence: '',
})

export const failingCheck = (id: string, ...machines: string[]): CheckResult => ({
  ...passingCheck(id),
  verdict: 'False',
  machines,
})

/**
 * A healthy cluster on hosts that was built from the file `running`. By default, that is still its
 * file.
 */
export const buildBaseline = (
  intent: Intent,
  overrides: Partial<Baseline> = {},
  running = overrides.cluster ?? demo,
): Baseline => ({
  intent,
  cluster: running,
  providerName: 'hosts',
  caDigests: ['own'],
  applied: buildChangeRecord(running),
  intended: undefined,
  files: [running],
  served: true,
  off: [],
  owners: new Map(
    (overrides.cluster ?? running).machines.map(({ name }) => [
      name,
      { caDigest: 'own', name: running.name },
    ]),
  ),
  connectionErrors: new Map(),
  absent: [],
  checks: [passingCheck('endpoint/answers')],
  ...overrides,
})

export const planWith = (...steps: Partial<PlannedStep>[]): Plan => ({
  v: 1,
  cluster: demo.name,
  stages: [],
  batches: [],
  steps: steps.map((step, i) => ({
    id: `step/${i}`,
    stage: '',
    title: '',
    needs: [],
    lane: 'any',
    risk: 'none',
    state: 'todo',
    ...step,
  })),
})

/** Each problem as its name, followed by its machine if it has one. */
export const listProblemNames = (problems: readonly Problem[]): string[] =>
  problems.map(({ code, machine = '' }) =>
    `${Object.entries(problemCodes).find(([, knownCode]) => knownCode === code)?.[0]} ${machine}`.trim(),
  )
