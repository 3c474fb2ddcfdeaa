import { plural } from '../../drill/report/format.js'
import { allSteps, type Batch, type Plan, type PlannedStep, roundsIn } from '../../model/plan.js'
import { duration } from '../duration.js'
import { table } from '../output/table.js'
import { problemLines } from '../problems.js'
import { differenceLines, editLines, lossLines, namesText } from './differences.js'
import type { Style } from './topology.js'

const partNames = {
  entry: 'balancer',
  etcd: 'etcd',
  'api-server': 'API server',
  kubelet: 'kubelet',
  pods: 'pods',
} as const

/** The interrupted functions of a machine that serves users now; otherwise the risk of the step. */
const riskOf = ({ risk, interrupts = [] }: PlannedStep): string =>
  interrupts.length > 0
    ? `restarts ${interrupts.map((part) => partNames[part]).join(' and ')}`
    : risk === 'none'
      ? ''
      : risk

const costOf = ({ lowMs, highMs, because }: Batch['outage']): string => {
  if (highMs === 0) return 'no interruption expected'
  if (highMs === null) return `the API is interrupted: ${because}`
  return `new connections may wait or fail for ${lowMs > 0 ? `${duration(lowMs)} to ` : 'up to '}${duration(highMs)}`
}

/**
 * Order in which machines that serve users are changed, with the predicted outage of each batch.
 */
export const batchLines = (batches: readonly Batch[], { palette }: Style): string[] => {
  if (batches.length === 0) return []

  const names = batches.map(({ machines }) => namesText(machines))
  const wide = Math.max(...names.map((name) => name.length))
  return [
    '',
    palette.bold('Order of the change, each when the cluster serves again'),
    ...batches.map(
      (batch, i) =>
        `  ${i + 1}. ${(names[i] ?? '').padEnd(wide)}  ${palette.dim(costOf(batch.outage))}`,
    ),
  ]
}

/** Steps that were not done before. Progress also counts those that were. */
export const neededText = (changed: number): string =>
  changed === 1 ? '1 step was needed' : `${changed} steps were needed`

/**
 * Nobody should upgrade a cluster by accident, for example with a new file for an older cluster.
 */
const versionLines = ({ cluster, version }: Plan, { palette }: Style): string[] =>
  version
    ? [
        palette.yellow(
          palette.bold(
            `This changes the version of Kubernetes on all machines: ${version.from} becomes ${version.to}`,
          ),
        ),
        palette.dim(
          `To keep the version of ${cluster}, write kubernetesVersion: ${version.from} into the file.`,
        ),
        '',
      ]
    : []

/**
 * A plan as text, stage by stage. The same step on several machines is one line, so that 500
 * machines fit on a page.
 */
export const planLines = (plan: Plan, style: Style): string[] => {
  const top = versionLines(plan, style)
  const end = consequenceLines(plan, style)
  const rounds = roundsIn(plan)
  if (rounds.length === 1) return [...top, ...partLines(plan, style), ...end]

  const title = ({ aim = 'the file is applied' }: Plan, i: number): string[] =>
    i === 0 ? [style.palette.bold(`First, ${aim}`)] : ['', style.palette.bold(`Then, ${aim}`)]

  return [
    ...top,
    ...rounds.flatMap((round, i) => [...title(round, i), ...partLines(round, style)]),
    ...end,
  ]
}

/**
 * What a person changed, what applications lose, which workers are left out, and why the change
 * would be refused.
 */
export const consequenceLines = (plan: Plan, style: Style): string[] => {
  const steps = allSteps(plan)
  const { refusals = [] } = plan
  return [
    ...editLines(steps, style),
    ...lossLines(steps, style),
    ...(plan.leftOut
      ? ['', `${style.palette.yellow('Left out')}, without a response: ${plan.leftOut.join(', ')}`]
      : []),
    ...(refusals.length > 0 ? ['', style.palette.bold('The change would be refused')] : []),
    ...refusals.flatMap((refusal) =>
      problemLines(refusal, style.palette, () => undefined).map((line) => `  ${line}`),
    ),
  ]
}

const partLines = (plan: Plan, style: Style): string[] => {
  const { palette, glyphs } = style
  const steps = plan.steps.filter((step) => !step.id.startsWith('gate/'))
  const count = (state: PlannedStep['state']) => steps.filter((step) => step.state === state).length
  const todo = count('todo')
  const blocked = count('blocked')

  const lines = [
    todo + blocked === 0
      ? `${palette.green(glyphs.good)} ${palette.bold(plan.cluster)}: nothing to do, ${plural(count('done'), 'step')} done`
      : `${palette.bold(plan.cluster)}: ${plural(todo, 'step')} to do, ${count('done')} done${blocked > 0 ? `, ${palette.red(`${blocked} blocked`)}` : ''}`,
  ]

  for (const stage of plan.stages) {
    const open = steps.filter((step) => step.stage === stage.id && step.state !== 'done')
    if (open.length === 0) continue

    const groups = new Map<string, PlannedStep[]>()
    for (const step of open) {
      const key = [step.title, step.state, step.reason ?? '', riskOf(step)].join('\n')
      groups.set(key, [...(groups.get(key) ?? []), step])
    }

    lines.push('', palette.bold(stage.title))
    for (const steps of groups.values()) {
      const first = steps[0]
      if (!first) continue

      const where = namesText(steps.flatMap((step) => step.machine ?? []))
      const sign = first.state === 'blocked' ? palette.red(glyphs.bad) : palette.cyan('+')
      const risk = riskOf(first) === '' ? '' : palette.yellow(`  [${riskOf(first)}]`)
      const reason = first.reason ? palette.dim(`  (${first.reason})`) : ''
      lines.push(`  ${sign} ${first.title}${where ? `: ${where}` : ''}${risk}${reason}`)
      if (first.problem) {
        lines.push(
          ...problemLines(first.problem, palette, () => undefined).map((line) => `    ${line}`),
        )
      }
    }
  }

  return [...lines, ...differenceLines(steps, style), ...batchLines(plan.batches, style)]
}

/** Every step in a row of its own. */
export const planTable = (plan: Plan, style: Style): string => {
  const rows = allSteps(plan).map((step) => [
    step.id,
    step.state,
    step.machine,
    step.risk,
    step.conditional ? 'runs if earlier steps make it necessary' : step.reason,
  ])

  return [
    ...versionLines(plan, style),
    table(['STEP', 'STATE', 'MACHINE', 'RISK', 'REASON'], rows),
  ].join('\n')
}
