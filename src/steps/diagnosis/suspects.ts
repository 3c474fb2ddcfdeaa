// Finds the edited file behind a failed check whose components all run. An edit alone is no
// failure: it is suspected only if the check tests the job of its component, and everything that
// the component needs works.

import { readMemberList } from '../../etcd/members.js'
import type { CheckResult } from '../../model/check.js'
import { controlPlanes } from '../../model/cluster.js'
import { getProxyKind } from '../../model/proxy.js'
import { toComponentName } from '../../observe/components/catalog.js'
import type { ComponentFacts } from '../../observe/components/facts.js'
import { findComponentFailure } from '../../observe/components/failures.js'
import { getProxyBinding } from '../../render/endpoint.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import type { StepContext } from '../context.js'
import { type ComponentCause, concludeEdit, type MachineEvidence } from './causes.js'
import { type FileEdit, findNewestEdit, isFileOf, selectEdit } from './edits.js'
import { collectEvidence, selectMachines } from './evidence.js'

export type FailedCheck = Pick<CheckResult, 'id' | 'machine' | 'machines' | 'problem'>

/** A proxy that runs with another configuration reports no backends, which is only unknown. */
export const isEvidenceOfFailure = ({ id, verdict }: CheckResult): boolean =>
  verdict === 'False' || (verdict === 'Unknown' && id === 'balancer/backends')

export const listFailedIds = (results: readonly CheckResult[]): string[] =>
  results.filter(({ verdict }) => verdict === 'False').map(({ id }) => id)

/** Where the cause of a failed check can be. */
interface Scope {
  components: readonly string[]
  machines: readonly string[]
  /** The check does not tell which of the machines is at fault. */
  isCollective?: boolean
  /** Further machines whose absence would explain the failure. */
  peers?: readonly string[]
  /** The suspects instead of `components` while etcd has no quorum. */
  withoutQuorum?: readonly string[]
  /** The checks, or their areas, whose failure explains this one. */
  explainedBy?: readonly string[]
  needsApi?: boolean
}

const etcdChecks = ['etcd/members', 'etcd/one-leader', 'etcd/voting']
const addressChecks = ['virtual-ip/one-holder', 'virtual-ip/other-addresses']
const managerChecks = ['virtual-ip/standby', 'virtual-ip/members']

const findBalancerScope = ({ cluster }: StepContext, check: FailedCheck): Scope | undefined => {
  const { id, machines = [], problem } = check
  const proxy = getProxyKind(cluster)
  const managers = getVipManager(cluster)?.units.map(toComponentName) ?? []
  const allBalancers = {
    machines: cluster.machines
      .filter((machine) => getProxyBinding(cluster, machine))
      .map(({ name }) => name),
    isCollective: true,
  }
  const explainedBy = ['virtual-ip/unrestricted']

  if (managerChecks.includes(id)) return { components: managers, machines, explainedBy }
  if (addressChecks.includes(id)) return { components: managers, ...allBalancers, explainedBy }

  if (id === 'virtual-ip/quorum') {
    return { components: managers, machines, peers: allBalancers.machines }
  }

  if (id === 'balancer/backends') {
    // A server that is down is the machine of this check, and the balancer that says so its name.
    const balancers = problem?.data.name ? [String(problem.data.name)] : machines
    return { components: [proxy], machines: balancers, explainedBy: ['control-plane/ready'] }
  }

  if (id !== 'endpoint/answers' || managers.length === 0) return undefined

  const components = [proxy, ...managers]
  return { components, ...allBalancers, explainedBy: addressChecks, needsApi: true }
}

const findScope = (ctx: StepContext, check: FailedCheck): Scope | undefined => {
  const { id, machine, machines = [] } = check

  // Without a quorum, these checks also list the members that work.
  if (etcdChecks.includes(id)) return { components: ['etcd'], machines: machine ? [machine] : [] }

  if (id === 'control-plane/ready') {
    return { components: ['kube-apiserver'], withoutQuorum: ['etcd'], machines }
  }

  if (id.startsWith('leases/')) {
    return {
      components: [id.replace('leases/', 'kube-')],
      machines: controlPlanes(ctx.cluster).map(({ name }) => name),
      isCollective: true,
      explainedBy: ['etcd', 'control-plane/ready'],
      needsApi: true,
    }
  }

  if (id === 'nodes/ready') {
    const isNodeLocal = ctx.cluster.balancer === 'node-local'
    const components = ['containerd', 'kubelet', ...(isNodeLocal ? ['haproxy'] : [])]
    return { components, machines, explainedBy: ['endpoint'], needsApi: true }
  }

  return findBalancerScope(ctx, check)
}

const isExplained = async (
  ctx: StepContext,
  { explainedBy = [], needsApi }: Scope,
  failedIds: readonly string[],
): Promise<boolean> => {
  const hasFailed = (area: string): boolean =>
    failedIds.some((id) => `${id}/`.startsWith(`${area}/`))
  if (explainedBy.some(hasFailed)) return true

  return needsApi === true && !(await ctx.api(2000))
}

/** A component that exited long ago may have missed another one that has returned since. */
const recentExitSeconds = 30

/** causes.ts explains the components that are down for other reasons. */
const runsOrWaits = (component: ComponentFacts): boolean => {
  if (!findComponentFailure(component)) return true

  const [exit] = component.exits
  return exit?.line?.topic === 'dependency' && exit.ageSeconds <= recentExitSeconds
}

type Suspect = ComponentCause & { edit?: FileEdit }

/** At most one for the machine. A missing file comes first, because its repair undoes nothing. */
const findSuspect = (
  evidence: MachineEvidence,
  isCandidate: (component: ComponentFacts) => boolean,
): Suspect | undefined => {
  const { machine, edits, paths } = evidence
  const suspects: Suspect[] = []

  for (const component of evidence.components.filter(isCandidate).filter(runsOrWaits)) {
    const failure = findComponentFailure(component)
    const line = failure ? component.exits[0]?.line : undefined
    const symptom = { machine, component, failure: failure ?? 'does not work', line } as const

    const missingPath = paths.missing.find((path) => isFileOf(component, path))
    if (missingPath) {
      const finding = `${missingPath} is missing or empty`
      return { ...symptom, finding, repair: { kind: 'apply' } }
    }

    const edit = selectEdit(edits, component, line ?? component.lastError)
    if (edit) suspects.push({ ...symptom, ...concludeEdit(edit), edit })
  }

  const newest = findNewestEdit(suspects.flatMap(({ edit }) => edit ?? []))
  return suspects.find(({ edit }) => edit === newest)
}

/** The suspects with the newest edit: one mistake is often made on several machines. */
const selectNewest = (suspects: readonly Suspect[]): Suspect[] => {
  const newest = findNewestEdit(suspects.flatMap(({ edit }) => edit ?? []))
  const fingerprint = (edit?: FileEdit): string => JSON.stringify([edit?.path, edit?.newWords])

  return suspects.filter(({ edit }) => !edit || fingerprint(edit) === fingerprint(newest))
}

/**
 * Returns the components that do not do their job, and whose file differs from what quorate wrote.
 * `failedIds` are all checks that fail. Changes nothing.
 */
export const findSuspectedFiles = async (
  ctx: StepContext,
  check: FailedCheck,
  failedIds: readonly string[],
): Promise<ComponentCause[]> => {
  const scope = ctx.cluster.observed ? undefined : findScope(ctx, check)
  if (!scope) return []

  const { components, withoutQuorum, machines, peers = [], isCollective } = scope
  const suspectNames = [...components, ...(withoutQuorum ?? []), getProxyKind(ctx.cluster)]
  const evidence = await Promise.all(
    selectMachines(ctx, [...machines, ...peers]).map((name) =>
      collectEvidence(ctx, name, suspectNames),
    ),
  )
  if (evidence.every(({ edits, paths }) => edits.length + paths.missing.length === 0)) return []

  // A proxy that fails its own health check needs no other evidence, and explains the manager.
  const isBalancerCheck = findBalancerScope(ctx, check) !== undefined
  const isUnresponsive = (component: ComponentFacts): boolean => component.isUnresponsive === true
  if (isBalancerCheck && evidence.some((facts) => facts.components.some(isUnresponsive))) {
    return evidence.flatMap((facts) => findSuspect(facts, isUnresponsive) ?? [])
  }

  const isUnknown = ({ error, isCutOff }: MachineEvidence): boolean => Boolean(error || isCutOff)
  if ((isCollective || peers.length > 0) && evidence.some(isUnknown)) return []

  const names = withoutQuorum && !(await readMemberList(ctx)) ? withoutQuorum : components
  const suspects = evidence
    .filter((facts) => machines.includes(facts.machine) && !isUnknown(facts))
    .flatMap((facts) => findSuspect(facts, ({ name }) => names.includes(name)) ?? [])
  if (suspects.length === 0 || (await isExplained(ctx, scope, failedIds))) return []

  return isCollective ? selectNewest(suspects) : suspects
}
