// The steps that initialise, start, promote and remove etcd members. A cluster is "in service" once
// its API has responded; from then on, new members join instead of bootstrapping a cluster.

import { sha256 } from '../base/sha256.js'
import { retryEtcdOperation } from '../etcd/access.js'
import { readDataClusterId } from '../etcd/cluster-id.js'
import { findJoinSpaceProblem, isMemberServing, joinMember } from '../etcd/join.js'
import {
  findMachineMember,
  findPreviousMembers,
  findStaleMembers,
  hasMemberStarted,
  readMemberList,
  readMemberListWithin,
} from '../etcd/members.js'
import { promoteLearner, removeMember } from '../etcd/membership.js'
import { initialiseDeadlineMs } from '../etcd/whole-store.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { etcdMachines, hasEtcdPod, type MachineSpec } from '../model/cluster.js'
import { pkiDir } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { type Problem, problem, problemError } from '../model/problem.js'
import { etcdSubjects } from '../pki/subjects.js'
import { defragmentUnits } from '../render/defragment.js'
import {
  etcdClusterToken,
  etcdDataDir,
  etcdPeerUrl,
  initialCluster,
  initialClusterId,
  restoreStaging,
} from '../render/etcd.js'
import { etcdGateUnit } from '../render/etcd-health-gate.js'
import { kubeadmPatchesDir } from '../render/kubeadm.js'
import type { StepContext } from './context.js'
import { etcdManifestPath } from './control-plane.js'
import { findComponentCauses } from './diagnosis/causes.js'
import { collectEvidence } from './diagnosis/evidence.js'
import { unlessComponentsFail } from './diagnosis/watch.js'
import { stampPath } from './stamp.js'
import { unfinishedRestartStamp } from './static-pods/files.js'
import type { StepStatus, StepWork } from './step.js'

/**
 * A marker file, written once a member's data belongs to this cluster. If the marker exists without
 * data, the data was lost.
 */
export const memberStamp = stampPath('etcd-member')
const renderStampContent = (ctx: StepContext): string => `${etcdClusterToken(ctx.cluster)}\n`

/**
 * The write-ahead log, which exists if the member has data. The database file is no evidence of
 * that, because etcd creates an empty one when it starts on an empty disk, and then exits.
 */
export const etcdWalPath = `${etcdDataDir}/member/wal`

const getMemberSpec = (ctx: StepContext, machine: string): MachineSpec => {
  const spec = etcdMachines(ctx.cluster).find((candidate) => candidate.name === machine)
  if (!spec) {
    throw problemError(
      'unexpected-step-error',
      { reason: `${machine} has no etcd role` },
      { machine },
    )
  }

  return spec
}

/**
 * Computes the ID of a new etcd cluster. A cluster that starts from a backup has its own ID;
 * guest/etcd/initialise.sh derives the token in the same way.
 */
const getNewClusterId = async (
  { cluster, fleet }: StepContext,
  machine: string,
): Promise<string> => {
  const restoreId = (await fleet.machine(machine).read(`${restoreStaging}/id`))?.trim()
  const token = etcdClusterToken(cluster)
  return initialClusterId(cluster, restoreId ? `${token}-${restoreId}` : token)
}

/** Returns the cluster ID that the running members report, or else that of a new cluster. */
const getExpectedClusterId = async (ctx: StepContext, machine: string): Promise<string> => {
  // A member cannot vouch for its own data, so only its peers are queried. The exceptions are a
  // sole member, and an adopted member that has served the cluster while all its peers are new.
  const peers = ctx.etcd.filter((member) => member.machine !== machine)
  const isAdopted = (name: string): boolean => ctx.adopted?.machines.has(name) === true
  const isOnlyAdoptedMember = isAdopted(machine) && !peers.some((peer) => isAdopted(peer.machine))
  const isAlone = peers.length === 0 || isOnlyAdoptedMember

  if (await ctx.inService()) {
    const membership = await readMemberList(isAlone ? ctx : { ...ctx, etcd: peers })
    if (membership) return (await membership.client.status()).clusterId
  }

  return getNewClusterId(ctx, machine)
}

/** Data of unknown origin is used only if it has the expected cluster ID. */
const checkDataOrigin = async (ctx: StepContext, machine: string): Promise<Problem | undefined> => {
  const expectedId = await getExpectedClusterId(ctx, machine)
  const actualId = await readDataClusterId(ctx.fleet.machine(machine))
  if (actualId === expectedId) return undefined

  return problem(
    'etcd-data-foreign',
    { dataDir: etcdDataDir, found: actualId ?? 'unreadable', expected: expectedId },
    { machine },
  )
}

const blockOnLostData = (machine: string): StepStatus => ({
  state: 'blocked',
  problem: problem('etcd-data-lost', { dataDir: etcdDataDir }, { machine }),
})

/** Determines the status of an etcd machine that is not in the member list. */
const observeNonMember = async (
  ctx: StepContext,
  spec: MachineSpec,
  hasData: boolean,
): Promise<StepStatus> => {
  if (!hasData) return { state: 'todo', reason: 'not a member yet; joins as a learner' }

  const spaceProblem = await findJoinSpaceProblem(ctx, spec)
  if (spaceProblem) return { state: 'blocked', problem: spaceProblem }

  return { state: 'todo', reason: 'removed from the members; joins again' }
}

/** Determines whether a machine has to join, or rejoin, an etcd cluster that is in service. */
const observeMembership = async (
  ctx: StepContext,
  machine: string,
  files: MachineFacts['files'],
): Promise<StepStatus> => {
  const hasData = files[etcdWalPath] !== undefined

  // Allow time for a leader election.
  const membership = await readMemberListWithin(ctx, 5000)
  if (!membership) {
    if (hasData) return { state: 'done' }
    return { state: 'blocked', problem: problem('etcd-quorum-missing', {}, { machine }) }
  }

  const spec = getMemberSpec(ctx, machine)
  const member = findMachineMember(membership.members, spec)
  if (!member) return observeNonMember(ctx, spec, hasData)

  const isDeclaredLost = ctx.dataLost?.has(machine) === true && !member.isLearner
  if (hasData) {
    if (!isDeclaredLost) return { state: 'done' }

    // Without its manifest, a member does not run. That says nothing about its data, and
    // control-plane/start restores the manifest.
    const isStopped = hasEtcdPod(spec) && files[etcdManifestPath] === undefined
    if (isStopped || (await isMemberServing(ctx, machine))) return { state: 'done' }
  }

  // Such a member was added, but has not completed its first start.
  if (!hasMemberStarted(member) || member.isLearner) return { state: 'todo', reason: 'is joining' }

  // A voting member that has started once had data. Only the operator can declare it lost.
  if (!isDeclaredLost) return blockOnLostData(machine)

  const reason = hasData
    ? 'does not serve; joins again without its data if it does not start'
    : 'data lost; is removed and joins again as a learner'
  return { state: 'todo', reason }
}

const hasDamagedData = async (ctx: StepContext, machine: string): Promise<boolean> =>
  findComponentCauses(await collectEvidence(ctx, machine)).some(
    ({ component, repair }) => component.name === 'etcd' && repair.kind === 'replace-data',
  )

const joinRunningCluster = async (
  ctx: StepContext,
  spec: MachineSpec,
  target: Machine,
): Promise<void> => {
  const dataLost = ctx.dataLost?.has(spec.name) === true
  const isDamaged = dataLost && (await hasDamagedData(ctx, spec.name))
  await joinMember(ctx, spec, { dataLost, isDamaged })

  // The API server next to a replaced member takes minutes to reconnect. Invalidate the control
  // plane stamp, so that control-plane/start restarts it.
  if (hasEtcdPod(spec) && dataLost) {
    const controlPlaneStamp = stampPath('control-plane')
    const { files } = await ctx.facts(spec.name)
    if (files[controlPlaneStamp] !== undefined) {
      await target.write([
        { path: controlPlaneStamp, content: unfinishedRestartStamp, mode: 0o600 },
      ])
    }
  }

  // The cached facts are stale: a removed member has exited, and its unit does not restart it.
  ctx.invalidateCache(spec.name)
}

const bootstrapMember = async (
  { cluster }: StepContext,
  spec: MachineSpec,
  target: Machine,
): Promise<void> => {
  const script = guestScript('etcd/initialise.sh', {
    data_dir: etcdDataDir,
    name: spec.name,
    peer_url: etcdPeerUrl(spec),
    members: initialCluster(cluster),
    token: etcdClusterToken(cluster),
    staging: restoreStaging,
  })

  await target.sh(script, { timeoutMs: await initialiseDeadlineMs(target) })
}

/**
 * Creates the etcd data directory before the first start, either with the member list of a new
 * cluster or by joining a cluster in service.
 *
 * etcd reads its members from the data directory and ignores the flags, so every member can use
 * initial-cluster-state `existing` from the start. A member with a wiped disk then fails to start,
 * instead of creating an empty cluster that reports as ready.
 */
export const initialiseEtcd: StepWork = {
  observe: async (ctx, machine) => {
    const { files } = await ctx.facts(machine)
    const hasData = files[etcdWalPath] !== undefined
    const hasStamp = files[memberStamp] === sha256(renderStampContent(ctx))

    if (hasData && !hasStamp) {
      const originProblem = await checkDataOrigin(ctx, machine)
      if (originProblem) return { state: 'blocked', problem: originProblem }

      return { state: 'todo', reason: 'the data directory exists, but its marker is missing' }
    }

    if (await ctx.inService()) return observeMembership(ctx, machine, files)
    if (hasData) return { state: 'done' }
    if (hasStamp) return blockOnLostData(machine)

    return { state: 'todo', reason: 'no data directory yet' }
  },
  run: async (ctx, machine) => {
    const spec = getMemberSpec(ctx, machine)
    const target = ctx.fleet.machine(machine)

    if (await ctx.inService()) await joinRunningCluster(ctx, spec, target)
    else await bootstrapMember(ctx, spec, target)

    const content = renderStampContent(ctx)
    await target.write([{ path: memberStamp, content, mode: 0o600 }])
    ctx.updateCachedFacts(machine, {
      files: { [etcdWalPath]: 'present', [memberStamp]: sha256(content) },
    })
  },
}

/**
 * Starts etcd.service on an etcd machine that is not a control plane. On control planes, the
 * kubelet runs etcd as a static pod instead.
 */
export const startEtcd: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    return facts.units['etcd.service'] === 'active'
      ? { state: 'done' }
      : { state: 'todo', reason: 'etcd.service is not running' }
  },
  run: async (ctx, machine) => {
    // Does not wait, because a member is ready only when a majority runs.
    const script =
      'systemctl enable --no-reload --quiet etcd.service; systemctl start --no-block etcd.service'
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
    ctx.invalidateCache(machine)
  },
}

/** Promotes learners when they are running. A cluster that was never in service has none. */
export const promoteEtcd: StepWork = {
  observe: async (ctx, machine) => {
    if (!(await ctx.inService())) return { state: 'done' }

    const membership = await readMemberList(ctx)
    if (!membership) return { state: 'todo', reason: 'no majority of the members responds' }

    const member = findMachineMember(membership.members, getMemberSpec(ctx, machine))
    if (!member) return { state: 'todo', reason: 'not a member yet' }
    if (member.isLearner) return { state: 'todo', reason: 'is a learner' }

    return { state: 'done' }
  },
  run: async (ctx, machine) => {
    const needs = [{ machines: [machine], checkId: 'etcd/members' }]
    await unlessComponentsFail(ctx, needs, (signal) =>
      promoteLearner({ ...ctx, signal }, getMemberSpec(ctx, machine)),
    )
  },
}

/**
 * Removes the etcd members that are no longer in the cluster file, one at a time, once all desired
 * members are voting. Their machines are not changed. A member that no recorded cluster file has
 * named is kept, and reported as a manual edit.
 */
export const retireEtcd: StepWork = {
  observe: async (ctx) => {
    if (!(await ctx.inService())) return { state: 'done' }

    const membership = await readMemberList(ctx)
    if (!membership) return { state: 'todo', reason: 'no majority of the members responds' }

    const membersToRemove = findPreviousMembers(ctx, membership.members)
    const unknownMembers = findStaleMembers(ctx, membership.members).filter(
      (member) => !membersToRemove.includes(member),
    )
    const edits = unknownMembers.map(({ name, id, peerUrls }) => ({
      of: `etcd member ${name || id}`,
      lines: [`+${peerUrls.join()}`],
      kept: true,
    }))

    const effects = edits.length > 0 ? { edits } : {}
    if (membersToRemove.length === 0) return { state: 'done', ...effects }

    const names = membersToRemove.map(({ name, id }) => name || id).join(', ')
    return { state: 'todo', reason: `${names} no longer in the file`, ...effects }
  },
  run: async (ctx) => {
    for (;;) {
      const { members } = await retryEtcdOperation(
        ctx,
        ctx.cluster.name,
        'reading the member list',
        () => readMemberList(ctx),
        30_000,
      )

      const [member] = findPreviousMembers(ctx, members)
      if (!member) return

      await removeMember(ctx, member)
    }
  },
}

/** Cleans up the etcd member of a control plane after etcd has moved to separate machines. */
export const removePreviousMember: StepWork = {
  observe: async (ctx, machine) => {
    const { files } = await ctx.facts(machine)
    return files[memberStamp] === undefined
      ? { state: 'done' }
      : { state: 'todo', reason: 'etcd has moved to other machines' }
  },
  run: async (ctx, machine) => {
    const spec = ctx.cluster.machines.find((candidate) => candidate.name === machine) ?? {
      name: machine,
      address: '',
    }
    const certificates = Object.keys(etcdSubjects({ ...spec, roles: [] })).flatMap((name) => [
      `${name}.crt`,
      `${name}.key`,
    ])

    const files = [
      ...certificates.map((name) => `${pkiDir}/${name}`),
      ...['etcd+strategic', 'etcd-files+strategic'].map(
        (name) => `${kubeadmPatchesDir}/${name}.yaml`,
      ),
    ]

    const units = [etcdGateUnit, ...defragmentUnits].join(' ')
    const parameters = { data_dir: etcdDataDir, units, files: files.join(' '), stamp: memberStamp }
    const script = guestScript('etcd/remove-old-member.sh', parameters, 'faults/functions.sh')
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 120_000 })
    ctx.invalidateCache(machine)
  },
}
