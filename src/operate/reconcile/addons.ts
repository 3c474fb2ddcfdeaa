import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../../base/atomic-file.js'
import { hasMetrics } from '../../model/metrics.js'
import { ProblemError } from '../../model/problem.js'
import { addonStage } from '../../plan/addon-phases.js'
import type { RunOutcome } from '../../run/runner.js'
import type { Session } from '../access/session.js'
import type { Tree } from '../change/engine.js'
import { possibleFiles } from '../state/applied.js'

/** Exists while add-ons have failed or were left out. Without it, a file without add-ons would count as applied before their removal. */
const unfinishedPath = ({ state }: Session): string => join(state.dir, 'addons-unfinished')

const hasAddons = async (session: Session): Promise<boolean> =>
  [session.cluster, ...(await possibleFiles(session.state))].some((one) => one.addons || hasMetrics(one)) ||
  existsSync(unfinishedPath(session))

/** Adds the phases of add-ons if there can be something to install or to remove. */
export const withAddons = async (session: Session, tree: Tree): Promise<Tree> => {
  if (!(await hasAddons(session))) return tree
  const stages = tree.stages.flatMap((stage) => (stage.id === 'cluster' ? [stage, addonStage] : [stage]))
  return { ...tree, stages, mayFail: addonStage.phases.map(({ id }) => id) }
}

/** Makes the next change look for add-ons in the cluster, even if no file on this computer names any. */
export const expectAddons = (session: Session): Promise<void> => replaceFile(unfinishedPath(session), '')

/** Call this before the file is recorded as applied. */
export const noteAddons = async (session: Session, { ok, results }: RunOutcome): Promise<void> => {
  if (ok && results.some(({ step }) => step.startsWith('addons/'))) await rm(unfinishedPath(session), { force: true })
  else if (await hasAddons(session)) await expectAddons(session)
}

/** Throws the problems of add-ons if the command is about them. A repair or an upgrade only warns. */
export const reportAddons = ({ ctx }: Session, { results }: RunOutcome, isRequired: boolean): void => {
  const problems = results.flatMap(({ problem, more = [] }) => (problem ? [problem, ...more] : []))
  if (isRequired && problems.length > 0) throw new AggregateError(problems.map((problem) => new ProblemError(problem)))
  for (const problem of problems) ctx.emit({ type: 'warned', problem: { ...problem, severity: 'warning' } })
}
