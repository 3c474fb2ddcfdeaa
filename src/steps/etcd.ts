import { sha256 } from '../base/sha256.js'
import { retry } from '../etcd/access.js'
import { clusterIdOfData } from '../etcd/data-owner.js'
import { joinMember, lackOfRoom, serves } from '../etcd/join.js'
import {
  agreedMembers,
  agreedWithin,
  hasStarted,
  memberAt,
  previousMembers,
  staleMembers,
} from '../etcd/members.js'
import { promote, removeMember } from '../etcd/membership.js'
import { initialiseDeadlineMs } from '../etcd/whole-store.js'
import { guestScript } from '../machine/guest-script.js'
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
import { etcdManifest } from './control-plane.js'
import { stampPath } from './stamp.js'
import { unfinished } from './static-pods/files.js'
import type { StepStatus, StepWork } from './step.js'

/**
 * Written when a member's data belongs to this cluster. If this file exists without data, the data
 * was lost.
 */
export const memberStamp = stampPath('etcd-member')
const stampContent = (ctx: StepContext): string => `${etcdClusterToken(ctx.cluster)}\n`
/**
 * Exists if the member has data. The database file does not prove this, because etcd creates an
 * empty one when it starts on an empty disk, and then exits.
 */
export const etcdLog = `${etcdDataDir}/member/wal`

const memberSpec = (ctx: StepContext, machine: string): MachineSpec => {
  const self = etcdMachines(ctx.cluster).find((candidate) => candidate.name === machine)
  if (!self) {
    throw problemError(
      'unexpected-step-error',
      { reason: `${machine} has no etcd role` },
      { machine },
    )
  }

  return self
}

/**
 * Data of unknown origin is used only if its cluster id matches that of the other members, or that
 * of the new cluster.
 */
const foreignData = async (ctx: StepContext, machine: string): Promise<Problem | undefined> => {
  const others = ctx.etcd.filter((one) => one.machine !== machine)
  // If there is only one member, its own response would prove nothing.
  // But an adopted one has served the cluster, and the others may be new machines.
  const isAlone =
    others.length === 0 ||
    (ctx.adopted?.machines.has(machine) &&
      !others.some((other) => ctx.adopted?.machines.has(other.machine)))
  const served =
    (await ctx.inService()) && (await agreedMembers(isAlone ? ctx : { ...ctx, etcd: others }))
  const expected = served
    ? (await served.client.status()).clusterId
    : await firstClusterId(ctx, machine)

  const found = await clusterIdOfData(ctx.fleet.machine(machine))
  if (found === expected) return undefined

  return problem(
    'etcd-data-foreign',
    { dataDir: etcdDataDir, found: found ?? 'unreadable', expected },
    { machine },
  )
}

/**
 * A cluster that starts from a backup has its own ID. guest/etcd/initialise.sh creates its token in
 * the same way.
 */
const firstClusterId = async (
  { cluster, fleet }: StepContext,
  machine: string,
): Promise<string> => {
  const restore = (await fleet.machine(machine).read(`${restoreStaging}/id`))?.trim()
  return initialClusterId(
    cluster,
    restore ? `${etcdClusterToken(cluster)}-${restore}` : etcdClusterToken(cluster),
  )
}

/** State of a member of a cluster in service that has no data, or whose data is unusable. */
const seeMember = async (
  ctx: StepContext,
  machine: string,
  files: MachineFacts['files'],
): Promise<StepStatus> => {
  const hasData = files[etcdLog] !== undefined
  // An election may be in progress.
  const agreed = await agreedWithin(ctx, 5000)
  if (!agreed) {
    return hasData
      ? { state: 'done' }
      : { state: 'blocked', problem: problem('etcd-quorum-missing', {}, { machine }) }
  }

  const known = memberAt(agreed.members, memberSpec(ctx, machine))
  const lack = !known && hasData && (await lackOfRoom(ctx, memberSpec(ctx, machine)))
  if (lack) return { state: 'blocked', problem: lack }
  if (!known) {
    return {
      state: 'todo',
      reason: hasData
        ? 'removed from the members; joins again'
        : 'not a member yet; joins as a learner',
    }
  }

  // Without its manifest, a member does not run. That says nothing about its data, and
  // control-plane/start restores the manifest.
  const isStopped = hasEtcdPod(memberSpec(ctx, machine)) && files[etcdManifest] === undefined
  const lost =
    ctx.dataLost?.has(machine) === true &&
    !known.isLearner &&
    !(hasData && (isStopped || (await serves(ctx, machine))))
  if (hasData && !lost) return { state: 'done' }
  // A voter that has started has taken part, so its data is lost. The others were added, but their
  // first start was not completed.
  if (!hasStarted(known) || known.isLearner) return { state: 'todo', reason: 'is joining' }
  if (lost && hasData) {
    return {
      state: 'todo',
      reason: 'does not serve; joins again without its data if it does not start',
    }
  }

  if (lost) return { state: 'todo', reason: 'data lost; is removed and joins again as a learner' }

  return {
    state: 'blocked',
    problem: problem('etcd-data-lost', { dataDir: etcdDataDir }, { machine }),
  }
}

/**
 * Creates the data directory before the first start of etcd: with the member list of a new cluster,
 * or by joining a cluster in service. So every member can use initial-cluster-state `existing` from
 * the start. A member with a wiped disk then does not start, instead of creating an empty cluster
 * that is "ready" (etcd reads the members from the data directory and ignores the flags).
 */
export const initialiseEtcd: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const hasData = facts.files[etcdLog] !== undefined
    const stamp = facts.files[memberStamp]
    if (hasData && stamp !== sha256(stampContent(ctx))) {
      const foreign = await foreignData(ctx, machine)
      return foreign
        ? { state: 'blocked', problem: foreign }
        : { state: 'todo', reason: 'the data directory exists, but its marker is missing' }
    }

    if (await ctx.inService()) return seeMember(ctx, machine, facts.files)
    if (hasData) return { state: 'done' }

    return stamp === sha256(stampContent(ctx))
      ? {
          state: 'blocked',
          problem: problem('etcd-data-lost', { dataDir: etcdDataDir }, { machine }),
        }
      : { state: 'todo', reason: 'no data directory yet' }
  },
  run: async (ctx, machine) => {
    const self = memberSpec(ctx, machine)
    const target = ctx.fleet.machine(machine)
    if (await ctx.inService()) {
      await joinMember(ctx, self, { dataLost: ctx.dataLost?.has(machine) === true })
      // The API server beside a replaced member waits minutes before it connects again, unless
      // control-plane/start restarts it.
      const started = stampPath('control-plane')
      if (
        hasEtcdPod(self) &&
        ctx.dataLost?.has(machine) &&
        (await ctx.facts(machine)).files[started] !== undefined
      ) {
        await target.write([{ path: started, content: unfinished, mode: 0o600 }])
      }

      // A member that was removed from the list has ended, and its unit does not restart it.
      ctx.forget(machine)
    } else {
      await target.sh(guestScript('etcd/initialise.sh', beginning(ctx, self)), {
        timeoutMs: await initialiseDeadlineMs(target),
      })
    }

    const content = stampContent(ctx)
    await target.write([{ path: memberStamp, content, mode: 0o600 }])
    ctx.learn(machine, { files: { [etcdLog]: 'present', [memberStamp]: sha256(content) } })
  },
}

const beginning = ({ cluster }: StepContext, self: MachineSpec): Record<string, string> => ({
  data_dir: etcdDataDir,
  name: self.name,
  peer_url: etcdPeerUrl(self),
  members: initialCluster(cluster),
  token: etcdClusterToken(cluster),
  staging: restoreStaging,
})

/** Only for machines that are not control planes. There, kubelet runs etcd as a static pod. */
export const startEtcd: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    return facts.units['etcd.service'] === 'active'
      ? { state: 'done' }
      : { state: 'todo', reason: 'etcd.service is not running' }
  },
  run: async (ctx, machine) => {
    // Does not wait, because a member is ready only when a majority runs.
    await ctx.fleet
      .machine(machine)
      .sh(
        'systemctl enable --no-reload --quiet etcd.service; systemctl start --no-block etcd.service',
        { timeoutMs: 30_000 },
      )

    ctx.forget(machine)
  },
}

/** Promotes learners when they are running. A cluster that was never in service has none. */
export const promoteEtcd: StepWork = {
  observe: async (ctx, machine) => {
    if (!(await ctx.inService())) return { state: 'done' }

    const agreed = await agreedMembers(ctx)
    if (!agreed) return { state: 'todo', reason: 'no majority of the members answers' }

    const member = memberAt(agreed.members, memberSpec(ctx, machine))
    return member && !member.isLearner
      ? { state: 'done' }
      : { state: 'todo', reason: member ? 'is a learner' : 'not a member yet' }
  },
  run: async (ctx, machine) => {
    await promote(ctx, memberSpec(ctx, machine))
  },
}

/**
 * Removes members that are no longer in the file from the list, one at a time, when all members in
 * the file are voters. Does not change their machines. Members that no recorded file named stay.
 */
export const retireEtcd: StepWork = {
  observe: async (ctx) => {
    if (!(await ctx.inService())) return { state: 'done' }

    const agreed = await agreedMembers(ctx)
    if (!agreed) return { state: 'todo', reason: 'no majority of the members answers' }

    const left = previousMembers(ctx, agreed.members)
    const unknown = staleMembers(ctx, agreed.members).filter((member) => !left.includes(member))
    const edits = unknown.map(({ name, id, peerUrls }) => ({
      of: `etcd member ${name || id}`,
      lines: [`+${peerUrls.join()}`],
      kept: true,
    }))

    const effects = edits.length > 0 ? { edits } : {}
    if (left.length === 0) return { state: 'done', ...effects }

    return {
      state: 'todo',
      reason: `${left.map((one) => one.name || one.id).join(', ')} no longer in the file`,
      ...effects,
    }
  },
  run: async (ctx) => {
    for (;;) {
      const { members } = await retry(
        ctx,
        ctx.cluster.name,
        'reading the member list',
        () => agreedMembers(ctx),
        30_000,
      )

      const [next] = previousMembers(ctx, members)
      if (!next) return

      await removeMember(ctx, next)
    }
  },
}

/** On control planes that had a member: etcd has moved to separate machines. */
export const removePreviousMember: StepWork = {
  observe: async (ctx, machine) => {
    const { files } = await ctx.facts(machine)
    return files[memberStamp] === undefined
      ? { state: 'done' }
      : { state: 'todo', reason: 'etcd has moved to other machines' }
  },
  run: async (ctx, machine) => {
    const self = ctx.cluster.machines.find((candidate) => candidate.name === machine) ?? {
      name: machine,
      address: '',
    }
    const certificates = Object.keys(etcdSubjects({ ...self, roles: [] })).flatMap((name) => [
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
    const script = guestScript('etcd/remove-former-member.sh', parameters, 'faults/functions.sh')
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 120_000 })
    ctx.forget(machine)
  },
}
