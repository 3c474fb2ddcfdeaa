import { plural } from '../../drill/report/format.js'
import { allSteps, roundsIn } from '../../model/plan.js'
import type { UpgradePlan, UpgradeResult } from '../../operate/commands/upgrade.js'
import { duration } from '../duration.js'
import { brokenClaims, claimsLine } from './claims.js'
import { clientLines } from './client-figures.js'
import { batchLines, consequenceLines, neededText } from './plan.js'
import type { Pen } from './topology.js'

export { outPen } from './pen.js'

/** The versions, and the order in which the machines change. */
export const upgradePlanLines = ({ from, to, continues, plan }: UpgradePlan, pen: Pen): string[] => {
  const change = from === to ? `Kubernetes stays at ${to}` : `Kubernetes ${from} becomes ${to}`
  const what = continues ? `continues with the change to ${to}` : change
  const todo = allSteps(plan).filter((step) => step.state === 'todo' && !step.id.startsWith('gate/')).length
  return [
    `${pen.paint.bold(plan.cluster)}: ${what}, ${plural(todo, 'step')}`,
    ...batchLines(
      roundsIn(plan).flatMap(({ batches }) => batches),
      pen,
    ),
    ...consequenceLines(plan, pen),
  ]
}

/** The output after an upgrade: the measured outage, the path of the snapshot, and how to revert the upgrade. */
export const upgradeLines = (result: UpgradeResult, file: string, pen: Pen): string[] => {
  const { paint, glyphs } = pen
  const { cluster, checks, from, to, snapshot, clients, changed, ms } = result
  const broken = checks.some((one) => one.verdict !== 'True')
  const name = file === 'cluster.yaml' ? '' : ` ${file}`
  const sign = broken ? paint.red(glyphs.bad) : paint.green(glyphs.good)
  const what = changed === 0 ? `${cluster.name} runs Kubernetes ${to} already` : `${cluster.name} runs Kubernetes ${to}`
  return [
    `${sign} ${paint.bold(what)}  ${paint.dim(`${duration(ms)}, ${neededText(changed)}`)}`,
    ...(clients.length > 0 ? ['', ...clientLines(clients, pen)] : []),
    '',
    claimsLine(checks, pen, 'necessary checks'),
    ...brokenClaims(checks, pen).map((line) => `  ${line}`),
    ...(snapshot ? ['', `Backup from before the upgrade: ${snapshot}`] : []),
    ...(from === to ? [] : [`To return to ${from}: quorate upgrade --back${name}`]),
  ]
}
