// Puts causes into words, and names the command that repairs the first of them.

import { readMemberList } from '../../etcd/members.js'
import { etcdMachines, quorumSize } from '../../model/cluster.js'
import { formatHint } from '../../model/hint-context.js'
import { type Diagnosis, type Problem, problem } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { type ComponentCause, summariseCause } from './causes.js'
import { adviseOnLimit } from './limit-advice.js'
import { adviseOnRestore, type FileRestore } from './restore-advice.js'

const maxShownCauses = 3

const afterManualAction = (action: string): string => `${action}. Then: {apply}`

/** A member can copy its data from the others only while they have a quorum. */
const adviseOnEtcdData = async (
  ctx: StepContext,
  machine: string,
  damagedCount: number,
): Promise<string> => {
  if (await readMemberList(ctx)) return `quorate machine replace ${machine}`

  const memberCount = etcdMachines(ctx.cluster).length
  const intactCount = memberCount - damagedCount
  if (intactCount === 0)
    return 'no member has intact data. Restore your latest backup with quorate restore'
  if (intactCount < quorumSize(memberCount)) return 'quorate recover'

  return 'bring the other etcd members back first. If they are lost: quorate recover'
}

const hasDamagedEtcd = ({ component, repair }: ComponentCause): boolean =>
  component.name === 'etcd' && repair.kind === 'replace-data'

const listRestores = (causes: readonly ComponentCause[]): FileRestore[] =>
  causes.flatMap(({ machine, component, repair }) =>
    repair.kind === 'replace-file' ? { machine, component, path: repair.path } : [],
  )

const advise = async (ctx: StepContext, causes: readonly ComponentCause[]): Promise<string> => {
  // Every other repair may bring back the quorum that the replacement of etcd's data needs.
  const cause = causes.find((candidate) => !hasDamagedEtcd(candidate))
  if (!cause) return adviseOnEtcdData(ctx, causes[0]?.machine ?? '', causes.length)

  const { machine, repair } = cause
  switch (repair.kind) {
    case 'apply':
      return '{apply}'
    case 'replace-data':
      return `quorate machine replace ${machine}`
    case 'manual':
      return afterManualAction(repair.action)
    case 'raise-limit':
      return adviseOnLimit(ctx, machine, repair.limit)
    case 'replace-file':
      // The advice touches no file that the user has not been shown.
      return adviseOnRestore(ctx, listRestores(causes.slice(0, maxShownCauses)))
  }
}

const describeCause = (cause: ComponentCause): Diagnosis['causes'][number] => ({
  machine: cause.machine,
  text: summariseCause(cause),
  ...(cause.line ? { log: cause.line.text } : {}),
})

/** A component that runs, or only misses another one, says little while others are down. */
const isConsequence = ({ failure, line, component }: ComponentCause): boolean =>
  failure === 'is not ready' ||
  line?.topic === 'dependency' ||
  (failure === 'is stopped' && component.name.startsWith('kube-'))

/** `causes` has at most one for each machine. An observed cluster gets no hint. */
export const buildDiagnosis = async (
  ctx: StepContext,
  causes: readonly ComponentCause[],
): Promise<Diagnosis> => {
  const rootCauses = causes.every(isConsequence)
    ? causes
    : causes.filter((cause) => !isConsequence(cause))
  const diagnosis = { causes: rootCauses.slice(0, maxShownCauses).map(describeCause) }
  if (ctx.cluster.observed) return diagnosis

  return { ...diagnosis, hint: formatHint(await advise(ctx, rootCauses)) }
}

/** The problem that ends a command which waited for these components. */
export const buildComponentProblem = async (
  ctx: StepContext,
  failures: readonly ComponentCause[],
): Promise<Problem> => {
  const isFirstOnMachine = (cause: ComponentCause): boolean =>
    failures.find(({ machine }) => machine === cause.machine) === cause
  const causes = failures.filter(isFirstOnMachine)

  const evidence = causes
    .map(({ machine, component, failure }) => `${machine}: ${component.name} ${failure}`)
    .join('; ')
  const location = causes[0] ? { machine: causes[0].machine } : {}

  return {
    ...problem('component-failing', { evidence }, location),
    diagnosis: await buildDiagnosis(ctx, causes),
  }
}
