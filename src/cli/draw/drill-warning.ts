import { looksLikeLoopback } from '../../base/host.js'
import { joinNames } from '../../base/join-names.js'
import { getTiming } from '../../config/timing.js'
import { listVictimCandidates } from '../../drill/faults/host-safety.js'
import { faultsDir, tablePrefix, unitPrefix } from '../../drill/faults/inject/names.js'
import { describeSingleServer } from '../../drill/faults/single-server.js'
import { getMaxNodeLossMs, isNodeLoss } from '../../drill/node-loss.js'
import { createLimits, type OutageLimits } from '../../drill/outage-limits.js'
import { type DrillPlan, listReplicaLosses } from '../../drill/plan-drill.js'
import { formatMs } from '../../drill/report/format.js'
import { formatPredictedOutage } from '../../drill/report/prediction.js'
import { formatSkippedFaults } from '../../drill/report/skipped-faults.js'
import { getMaxClientWaitMs } from '../../drill/wait-for-clients.js'
import { getMaxHoldMs } from '../../drill/wait-for-outage-end.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import type { DrillPreview } from '../../operate/commands/drill-request.js'
import { formatTable } from '../output/table.js'
import { renderFaultImpacts } from './fault-impacts.js'

type Step = DrillPlan['steps'][number]
type Details = Pick<DrillPreview, 'impacts' | 'namespace' | 'probeImage'> & {
  limits?: OutageLimits
}

const describeOutage = ({ spec, planned: { predicted } }: Step): string => {
  if (spec.victim === 'nothing' || predicted.worstMs === 0) return 'none'
  if (predicted.unknown) return formatPredictedOutage(predicted)

  return predicted.worstMs === null ? 'until the revert' : `up to ${formatMs(predicted.worstMs)}`
}

const getMaxActiveMs = (cluster: Cluster, step: Step, limits: OutageLimits = {}): number => {
  const { spec, planned, allowedVictims } = step
  const victims = listVictimCandidates(spec, cluster).filter(
    ({ name }) => allowedVictims?.flat().includes(name) ?? true,
  )

  const clientLimits = createLimits(cluster, limits).limitClients(spec, victims)
  const holdMs = Math.max(
    getMaxHoldMs(spec.holdMs, planned.predicted),
    spec.holdMs + getMaxClientWaitMs({ planned, limits: clientLimits }),
  )
  if (!isNodeLoss(spec, victims, cluster)) return holdMs

  const applicationLimitMs = limits.maxApplicationOutageMs ?? planned.predicted.worstMs ?? 0
  return Math.max(holdMs, getMaxNodeLossMs(getTiming(cluster), applicationLimitMs))
}

/** Lists everything that a drill creates for its duration. */
const listTemporaryResources = (
  cluster: Cluster,
  steps: readonly Step[],
  { namespace, probeImage }: Details,
): string[] => {
  const location = namespace
    ? `in the namespace ${namespace}:`
    : 'in Kubernetes: a namespace quorate-drill-*, with'
  const resources = [
    `${location} ConfigMaps, a ReplicaSet without replicas, and pods that no node accepts`,
  ]

  if (probeImage) resources.push(`on up to three nodes: probe pods with the image ${probeImage}`)
  if (!cluster.observed?.apiOnly) resources.push('on control planes: a lock in /run/quorate')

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

const renderPowerWarning = (cluster: Cluster, steps: readonly Step[]): string[] => {
  const { machines, endpoint } = cluster
  if (!steps.some(({ spec }) => spec.mechanism.kind === 'power')) return []

  const lines = [
    'No timer restores the power. If quorate is killed, a machine stays off until you turn it on, or run quorate heal.',
    'A power loss can lose data that is not on disk yet. Before the next one, the drill waits for nodes and pods, but not for replicated storage to rebuild.',
  ]

  const server = machines.find(({ name, address }) => [name, address].includes(endpoint.address))
  const singleServer = controlPlanes(cluster).length > 1 && describeSingleServer(cluster)
  if (singleServer) {
    lines.push(
      `The endpoint is not tested: ${singleServer}. It fails with that machine, and the loss of another control plane cannot pass.`,
      'Put the address that your clients use into a copy of the kubeconfig: kubectl --kubeconfig COPY config set-cluster NAME --server https://ADDRESS:PORT',
    )
  } else if (looksLikeLoopback(endpoint.address) && cluster.observed?.apiOnly) {
    lines.push(
      `The endpoint is ${endpoint.address}, on this computer. If your clients use another address, that one is not tested.`,
    )
  } else if (server) {
    lines.push(`The endpoint is the address of ${server.name}, so it fails with that machine.`)
  }

  return [...lines, '']
}

/** Names the cluster of a kubeconfig. */
const renderServer = ({ name, endpoint, observed }: Cluster): string[] => {
  if (!observed?.apiOnly) return []
  if (!observed.proxyUrl) return [`Cluster ${name}, at ${endpoint.address}:${endpoint.port}`]

  return [
    `Cluster ${name}, at ${observed.proxyUrl}`,
    "That URL has a path, so the drill measures a proxy, and not the cluster's own endpoint. An outage of the proxy counts as one of the API.",
  ]
}

/** Describes what a drill will do to existing hosts and their users, before the user confirms. */
export const renderDrillWarning = (
  cluster: Cluster,
  plan: DrillPlan,
  details: Details = {},
): string[] => {
  const { steps, leftOut, risks } = plan
  const distinctSteps = [
    ...new Map(steps.map((step) => [`${step.spec.id} ${step.planned.role}`, step])).values(),
  ]
  const possibleVictims = new Set(
    distinctSteps.flatMap(
      ({ spec, allowedVictims }) =>
        allowedVictims?.flat() ?? listVictimCandidates(spec, cluster).map(({ name }) => name),
    ),
  )
  const machines = cluster.machines
    .filter(({ name }) => possibleVictims.has(name))
    .map(({ name, address }) => `${name} ${address}`)

  const rows = distinctSteps.map((step) => {
    const { spec, planned, replicaLoss } = step
    return [
      spec.id,
      replicaLoss?.machine ?? planned.role,
      formatMs(getMaxActiveMs(cluster, step, details.limits)),
      describeOutage(step),
    ]
  })

  const unboundedSteps = distinctSteps.filter(
    ({ spec, planned }) =>
      spec.victim !== 'nothing' && planned.predicted.worstMs === null && !planned.predicted.unknown,
  )
  const unboundedFaults = unboundedSteps.map(
    ({ spec }) => `${spec.id} (${Math.round(spec.holdMs / 1000)} s)`,
  )

  return [
    ...renderServer(cluster),
    machines.length > 0
      ? `This drill injects faults on these hosts: ${machines.join(', ')}`
      : 'This drill injects no fault on any host.',
    ...listReplicaLosses(plan).map(
      ({ machine, applications }) => `To test ${joinNames(applications)}, it turns off ${machine}.`,
    ),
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
    ...renderFaultImpacts(details.impacts),
    ...renderPowerWarning(cluster, steps),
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
    ...listTemporaryResources(cluster, distinctSteps, details).map((line) => `  ${line}`),
    '',
  ]
}
