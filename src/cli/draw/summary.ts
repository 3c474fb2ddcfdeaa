// Renders the ending of `up`, `apply` and the other commands that apply a cluster file.

import { keepsComponents } from '../../features/takeover/model.js'
import { formatShellCommand } from '../../machine/process.js'
import { formatElapsed } from '../duration.js'
import type { ApplyResult } from '../operations.js'
import { type FinishedStep, renderChangedSteps } from './changed-steps.js'
import { formatMachineList } from './differences.js'
import {
  type Ending,
  formatCommand,
  formatKubectlCommand,
  maxEndingLines,
  type NextCommand,
  renderEnding,
  suggestApplyAgain,
} from './ending.js'
import { buildPlainMarks } from './marks.js'
import { describeNeededSteps } from './plan.js'
import { renderOutageBudget, renderStageTimes } from './summary-details.js'
import { drawTopology, type Style } from './topology.js'

/** What a command other than `up` and `apply` says in its ending. */
export interface CommandEnding {
  /** What it has done to the cluster with this name, such as `Added w-3 to demo`. */
  describeOutcome: (cluster: string) => string
  /** Whether the cluster has other machines now, so that its diagram is of interest. */
  showsDiagram?: boolean
  /** Commands of quorate that take the cluster file, without it, and their purposes. */
  next: readonly (readonly [words: string, purpose: string])[]
}

export interface SummaryOptions {
  /** The cluster file as the user named it. */
  file: string | undefined
  /** What each step has done, by its id. */
  steps: ReadonlyMap<string, FinishedStep>
  verbose: boolean
  ending?: CommandEnding | undefined
}

const describeOutcome = (result: ApplyResult, ending: CommandEnding | undefined): string => {
  const { name } = result.cluster
  const without = result.leftOut ? ` without ${formatMachineList(result.leftOut)}` : ''

  if (result.alreadyUp) return `${name}${without} matches its file; nothing to do`
  if (ending) return `${ending.describeOutcome(name)}${without}`

  return result.created ? `${name} is up${without}` : `${name}${without} now matches its file`
}

const listFirstCommands = (result: ApplyResult, file: string | undefined): NextCommand[] => {
  const commands = [
    { command: formatKubectlCommand('get nodes', file), purpose: 'use the cluster' },
    { command: formatCommand('status -w', file), purpose: 'watch its state' },
    { command: formatCommand('drill --quick', file), purpose: 'test its failover with faults' },
  ]

  if (result.place === 'lab') {
    return [...commands, { command: formatCommand('down', file), purpose: 'delete it' }]
  }
  if (keepsComponents(result.cluster)) return commands

  return [
    ...commands,
    { command: formatCommand('leave', file), purpose: 'remove it from its hosts' },
  ]
}

const listNextCommands = (result: ApplyResult, { file, ending }: SummaryOptions): NextCommand[] => {
  const useKubeconfig = {
    command: `export KUBECONFIG=${formatShellCommand([result.kubeconfigPath])}`,
    purpose: 'for your own kubectl',
  }

  const applyAgain = suggestApplyAgain(result, file)

  if (ending) {
    const commands = ending.next.map(([words, purpose]) => ({
      command: formatCommand(words, file),
      purpose,
    }))

    return [...applyAgain, ...commands, ...(result.created ? [useKubeconfig] : [])]
  }

  const commands = result.created
    ? listFirstCommands(result, file)
    : [{ command: formatCommand('status', file), purpose: 'show its state' }]

  return [...applyAgain, ...commands, useKubeconfig]
}

/**
 * Without `verbose`, the list of changed steps takes the room that the rest leaves of
 * `maxEndingLines`. A new cluster has its diagram instead of that list.
 */
export const renderApplySummary = (
  result: ApplyResult,
  options: SummaryOptions,
  style: Style,
): string[] => {
  const { cluster, changed, checks, clients, created } = result
  const ending: Ending = {
    outcome: describeOutcome(result, options.ending),
    details: [
      formatElapsed(result.ms),
      `Kubernetes ${cluster.kubernetesVersion}`,
      ...(changed > 0 ? [describeNeededSteps(changed)] : []),
    ],
    clients,
    checks,
    next: listNextCommands(result, options),
  }

  const showsDiagram = created || (options.ending?.showsDiagram && !result.alreadyUp)
  const diagram = showsDiagram ? drawTopology(cluster, buildPlainMarks(cluster), style) : []

  // The steps of a command such as `restore` run because it was typed, not because of a difference.
  const showsReasons = options.verbose || !options.ending
  const steps = result.changes.map(({ step, reason }) => ({
    ...(options.steps.get(step) ?? { action: step }),
    reason: showsReasons ? reason : undefined,
  }))

  if (options.verbose) {
    const paragraphs = [
      renderChangedSteps(steps, style),
      diagram,
      renderStageTimes(result, style),
      renderOutageBudget(result, style),
    ]

    return renderEnding({ ...ending, paragraphs }, style)
  }

  const blankLines = showsDiagram ? 2 : 1
  const freeLines = maxEndingLines - renderEnding(ending, style).length - blankLines
  const changes = created ? [] : renderChangedSteps(steps, style, freeLines)

  return renderEnding({ ...ending, paragraphs: [changes, diagram] }, style)
}
