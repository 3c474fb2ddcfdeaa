import { listVictimCandidates } from '../../drill/faults/host-safety.js'
import { faultsDir, tablePrefix, unitPrefix } from '../../drill/faults/inject/names.js'
import type { DrillPlan } from '../../drill/plan-drill.js'
import { formatMs } from '../../drill/report/format.js'
import { formatSkippedFaults } from '../../drill/report/skipped-faults.js'
import { getMaxHoldMs } from '../../drill/wait-for-outage-end.js'
import type { Cluster } from '../../model/cluster.js'
import { formatTable } from '../output/table.js'

type Step = DrillPlan['steps'][number]

const describeOutage = ({ spec, planned: { predicted } }: Step): string => {
  if (spec.victim === 'nothing' || predicted.worstMs === 0) return 'none'
  return predicted.worstMs === null ? 'until the revert' : `up to ${formatMs(predicted.worstMs)}`
}

/** Lists everything that a drill creates for its duration. */
const listTemporaryResources = (steps: readonly Step[]): string[] => {
  const resources = [
    'in Kubernetes: a namespace quorate-drill-*, with ConfigMaps, a ReplicaSet without replicas, and pods that no node accepts',
    'on control planes: a lock in /run/quorate',
  ]

  if (steps.some(({ spec }) => spec.mechanism.kind === 'script')) {
    resources.push(
      `on the host of a fault: ${faultsDir}, and the units ${unitPrefix}*.timer and quorate-undo.service, which revert it without quorate`,
    )
  }
  if (steps.some(({ spec }) => spec.tools?.includes('nft'))) {
    resources.push(`on the host of a network fault: nftables tables ${tablePrefix}*`)
  }
  if (steps.some(({ spec }) => spec.id === 'overload-lists')) {
    resources.push('on control planes: units quorate-lists-*')
  }
  if (steps.some(({ spec }) => spec.id.startsWith('etcd-disk-'))) {
    resources.push('on the host of a disk fault: a loop device and its image')
  }

  return resources
}

/** Describes what a drill will do to existing hosts and their users, before the user confirms. */
export const renderDrillWarning = (
  cluster: Cluster,
  { steps, leftOut, risks }: DrillPlan,
): string[] => {
  const distinctSteps = [...new Map(steps.map((step) => [step.spec.id, step])).values()]
  const possibleVictims = new Set(
    distinctSteps.flatMap(({ spec }) =>
      listVictimCandidates(spec, cluster).map(({ name }) => name),
    ),
  )
  const machines = cluster.machines
    .filter(({ name }) => possibleVictims.has(name))
    .map(({ name, address }) => `${name} ${address}`)

  const rows = distinctSteps.map((step) => {
    const { spec, planned } = step
    return [
      spec.id,
      spec.victim,
      formatMs(getMaxHoldMs(spec.holdMs, planned.predicted)),
      describeOutage(step),
    ]
  })

  const unboundedSteps = distinctSteps.filter(
    ({ spec, planned }) => spec.victim !== 'nothing' && planned.predicted.worstMs === null,
  )
  const unboundedFaults = unboundedSteps.map(
    ({ spec }) => `${spec.id} (${Math.round(spec.holdMs / 1000)} s)`,
  )

  return [
    machines.length > 0
      ? `This drill injects faults on these hosts: ${machines.join(', ')}`
      : 'This drill injects no fault on any host.',
    ...(unboundedFaults.length > 0
      ? [
          `Expect an outage for users until these faults are reverted: ${unboundedFaults.join(', ')}`,
        ]
      : []),
    '',
    ...formatTable(['FAULT', 'TARGET', 'ACTIVE FOR UP TO', 'OUTAGE OF THE API'], rows)
      .trimEnd()
      .split('\n'),
    '',
    ...(risks.length > 0
      ? [
          'Only because --only names them:',
          ...formatSkippedFaults(risks).map((line) => `  ${line}`),
          '',
        ]
      : []),
    ...(leftOut.length > 0
      ? ['Left out:', ...formatSkippedFaults(leftOut).map((line) => `  ${line}`), '']
      : []),
    'It creates the following, and removes it afterwards. If it is killed, quorate heal removes it.',
    ...listTemporaryResources(distinctSteps).map((line) => `  ${line}`),
    '',
  ]
}
