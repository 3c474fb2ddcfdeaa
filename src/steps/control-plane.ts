import { sha256 } from '../base/sha256.js'
import type { EtcdAccess } from '../etcd/access.js'
import { agreedMembers, memberAt } from '../etcd/members.js'
import { promote } from '../etcd/membership.js'
import { prepareToStop, prepareToStopAfterApiServer } from '../etcd/stop.js'
import { unsafeEncryption } from '../features/encryption/steps/unsafe-change.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { pick } from '../machine/ssh-fleet.js'
import { controlPlanes, getTopology } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { apiServerUrl } from '../render/endpoint.js'
import {
  etcdPatchPath,
  kubeadmConfigPath,
  withoutEndpoint,
  withoutImageTags,
} from '../render/kubeadm.js'
import { waitForNode } from './await-node.js'
import type { StepContext } from './context.js'
import { effectsOf } from './edits/compare.js'
import { recordPath, withRecords } from './edits/last-written.js'
import { requireOverwrite, setAsideFiles } from './edits/set-aside.js'
import { hangsWithoutEtcd, healthGatesOf, idleGateOf, removePreviousGates } from './health-gates.js'
import { type Stamp, stampOf, stampPath } from './stamp.js'
import {
  digestsPath,
  hasMember,
  isKubeadmInput,
  isRestartUnfinished,
  kubeadmOutputs,
  kubeletFiles,
  looksUnedited,
  manifestOf,
  manifestsOf,
  skippedPhases,
  staticPods,
  unfinished,
} from './static-pods/files.js'
import { rejectedFlag } from './static-pods/flags.js'
import { inspectOutputs } from './static-pods/inspect.js'
import { editsOfOthers } from './static-pods/others.js'
import { completeRestart, restartStaticPods } from './static-pods/restart.js'
import { requireStartable } from './static-pods/startable.js'
import { previousPatches, removeUnusedParts } from './static-pods/unused.js'
import type { StepStatus, StepWork } from './step.js'

/**
 * Files that control plane components read only at start: the input for kubeadm's manifests, and
 * kubeconfigs with a certificate. The stamp of a started control plane depends on them.
 */
const isReadAtStart = (path: string): boolean =>
  isKubeadmInput(path) ||
  path === '/etc/kubernetes/controller-manager.conf' ||
  path === '/etc/kubernetes/scheduler.conf'

export { isRestartUnfinished }

/** Records with which configuration the static pods of a control plane run. */
export const kubeadmStamp = async (
  ctx: StepContext,
  machine: string,
): Promise<Stamp | undefined> => {
  const files = await ctx.desired(machine)
  const read = files?.filter(({ path }) => isReadAtStart(path)) ?? []
  return read.length > 0
    ? stampOf(
        'control-plane',
        ...read.map((f) => withoutImageTags(withoutEndpoint(String(f.content)))),
        ctx.cluster.kubernetesVersion,
      )
    : undefined
}

export const etcdManifest = manifestOf('etcd')
export const controlPlaneFiles = [...staticPods.map(manifestOf), ...kubeletFiles, digestsPath]

/** Whether the API server uses a member without a vote, which answers none of its requests. */
const usesLearner = async (ctx: StepContext, machine: string): Promise<boolean> => {
  if (
    !hasMember(ctx, machine) ||
    getTopology(ctx.cluster) !== 'stacked' ||
    !(await ctx.inService())
  ) {
    return false
  }

  const agreed = await agreedMembers(ctx)
  return memberAt(agreed?.members ?? [], pick(ctx.cluster.machines, machine))?.isLearner === true
}

const reloadKubeconfigs = async (machine: Machine): Promise<void> => {
  const { exit, stdout, stderr } = await machine.sh(
    guestScript('steps/reload-kubeconfigs.sh', {}, 'faults/functions.sh'),
    {
      timeoutMs: 250_000,
      allowFailure: true,
    },
  )

  if (exit !== 0) {
    throw problemError(
      'kubeadm-failed',
      { what: 'a restart', output: (stdout + stderr).trim().slice(-600) },
      { machine: machine.name },
    )
  }
}

/** Manifests that the machine lacks. One that is only switched off may have them all. */
const missingManifests = (
  ctx: StepContext,
  machine: string,
  { reachable, files }: MachineFacts,
): string[] => {
  const { knownAddresses }: EtcdAccess = ctx
  const isKnown =
    knownAddresses?.has(pick(ctx.cluster.machines, machine).address) && !ctx.dataLost?.has(machine)
  return !reachable && isKnown
    ? []
    : manifestsOf(ctx, machine).filter((path) => files[path] === undefined)
}

const isFirstStart = ({ files }: MachineFacts): boolean =>
  files[stampPath('control-plane')] === undefined &&
  staticPods.every((program) => files[manifestOf(program)] === undefined)

/** What the machine needs, as far as its facts show. */
const seeFacts = (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  stamp: Stamp | undefined,
): StepStatus => {
  if (!stamp) return { state: 'todo', reason: 'not configured yet' }

  const written = facts.files[stamp.file.path]
  const interrupts = written ? interruptedOn(ctx, machine) : []
  if (isRestartUnfinished(facts)) {
    return {
      state: 'todo',
      reason: 'the last restart of its static pods was not completed',
      interrupts,
    }
  }

  if (written !== stamp.digest) {
    return {
      state: 'todo',
      reason: 'static pods still run with another configuration or other certificates',
      interrupts,
    }
  }

  const missing = manifestsOf(ctx, machine).filter((path) => facts.files[path] === undefined)
  if (missing.length > 0) {
    return { state: 'todo', reason: `missing: ${missing.join(', ')}`, interrupts }
  }

  const lost = kubeletFiles.filter(
    (path) => facts.files[path] === undefined && facts.files[recordPath(path)] !== undefined,
  )
  if (lost.length > 0) {
    return { state: 'todo', reason: `missing: ${lost.join(', ')}`, interrupts: ['kubelet'] }
  }
  if (facts.units['kubelet.service'] !== 'active') {
    return { state: 'todo', reason: 'kubelet is not running' }
  }
  if (facts.outdated?.includes('kubelet.service')) {
    return {
      state: 'todo',
      reason: 'kubelet still runs the previous version',
      interrupts: ['kubelet'],
    }
  }

  const idle = idleGateOf(ctx, facts)
  return idle ? { state: 'todo', reason: `${idle} is not running` } : { state: 'done' }
}

const interruptedOn = (ctx: StepContext, machine: string): Interrupted[] =>
  hasMember(ctx, machine) ? ['etcd', 'api-server'] : ['api-server']

const see = async (ctx: StepContext, machine: string, facts: MachineFacts): Promise<StepStatus> => {
  const stamp = await kubeadmStamp(ctx, machine)
  const seen = seeFacts(ctx, machine, facts, stamp)
  if (seen.state === 'done' && looksUnedited(kubeadmOutputs(ctx, machine), facts)) return seen

  const unsafe = await unsafeEncryption(ctx, machine)
  if (unsafe) return { state: 'blocked', problem: unsafe }

  const lacking = (await editsOfOthers(ctx, machine, missingManifests(ctx, machine, facts))).map(
    (edit) => ({ edit }),
  )
  if (!stamp || isFirstStart(facts)) return { ...seen, ...effectsOf(lacking) }

  // Earlier steps may install or replace kubeadm. If it fails then, the step reports it before it
  // changes anything.
  const outputs = await inspectOutputs(
    ctx,
    machine,
    facts.files[stamp.file.path] === stamp.digest,
  ).catch((error: unknown) => {
    if (error instanceof ProblemError && error.problem.code === problemCodes['kubeadm-failed']) {
      return error
    }
    throw error
  })

  if (
    outputs instanceof ProblemError &&
    ctx.cluster.controlPlane?.patches &&
    /patch|runtime\.Object/.test(String(outputs.problem.data.output))
  ) {
    return { state: 'blocked', problem: outputs.problem }
  }

  if (outputs instanceof ProblemError) {
    return {
      state: 'todo',
      reason: 'kubeadm cannot write its manifests',
      interrupts: interruptedOn(ctx, machine),
      ...effectsOf(lacking),
    }
  }

  const effects = effectsOf([...outputs, ...lacking])
  const rejected = await rejectedFlag(ctx.fleet.machine(machine), outputs)
  if (rejected) return { state: 'blocked', problem: rejected, ...effects }

  const replaced = outputs
    .filter(({ action, live }) => action === 'write' && live !== undefined)
    .map(({ path }) => path)
  if (replaced.length === 0 || seen.state === 'blocked') return { ...seen, ...effects }

  const reason = seen.state === 'todo' ? seen.reason : `different: ${replaced.join(', ')}`
  return { state: 'todo', reason, interrupts: interruptedOn(ctx, machine), ...effects }
}

/** A dry run of kubeadm takes a moment, and a session observes a step several times. */
const seenWith = new WeakMap<MachineFacts, StepStatus>()

const startFirst = async (ctx: StepContext, machine: string): Promise<void> => {
  const parameters = {
    config: kubeadmConfigPath,
    skip: skippedPhases,
    units: healthGatesOf(ctx, machine).join(' '),
    manifests: manifestsOf(ctx, machine).join(' '),
    kubelet_files: kubeletFiles.join(' '),
    records: recordPath(''),
  }

  const script = guestScript('steps/start-control-plane.sh', parameters)
  const { exit, stdout, stderr } = await ctx.fleet
    .machine(machine)
    .sh(script, { timeoutMs: 240_000, allowFailure: true })
  if (exit !== 0) {
    throw problemError(
      'kubeadm-failed',
      { what: 'starting the control plane', output: (stdout + stderr).trim().slice(-600) },
      { machine },
    )
  }
}

const restart = async (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  stamp: Stamp,
): Promise<void> => {
  const target = ctx.fleet.machine(machine)
  const earlier = await completeRestart(target)
  if (earlier?.failure) {
    const { code, data } = earlier.failure
    ctx.emit({
      type: 'note',
      level: 'warning',
      text: `the restart by an earlier command failed (${code}): ${data.reason}`,
      machine,
    })
  }

  const outputs = await inspectOutputs(ctx, machine, facts.files[stamp.file.path] === stamp.digest)
  await requireStartable(target, outputs)
  await setAsideFiles(
    ctx,
    machine,
    outputs.filter(({ isExpressed }) => !isExpressed),
  )

  // Nothing is lost with these but comments, so there is nothing to warn of.
  await setAsideFiles(
    { ...ctx, emit: () => {} },
    machine,
    outputs.filter(({ isExpressed }) => isExpressed),
  )

  // Without its manifest, the member does not run, and the others may need it for a quorum.
  const member = outputs.find(({ path, live }) => path === etcdManifest && live !== undefined)
  const restartsApi = outputs.some(
    ({ path, action }) => path === manifestOf('kube-apiserver') && action === 'write',
  )
  if (member?.action === 'write') {
    await (restartsApi ? prepareToStopAfterApiServer : prepareToStop)(ctx, machine)
  }

  // After a failed or killed restart, the previous configuration must not count as applied.
  await target.write([{ ...stamp.file, content: unfinished }])
  const promotes = await usesLearner(ctx, machine)
  const failure = await restartStaticPods(target, outputs, {
    units: healthGatesOf(ctx, machine),
    awaitsApi: !promotes,
    restartsApiWithEtcd: hangsWithoutEtcd(ctx, machine),
  })
  if (failure) throw new ProblemError(failure)

  if (promotes) {
    await promote(ctx, pick(ctx.cluster.machines, machine))
    const ready = `${apiServerUrl(target)}/readyz`
    const script = guestScript(
      'steps/await-api-server.sh',
      { ready },
      'faults/functions.sh',
      'steps/patience.sh',
    )

    const { exit } = await target.sh(script, { timeoutMs: 400_000, allowFailure: true })
    if (exit !== 0) {
      throw problemError(
        'control-plane-not-started',
        { reason: 'its API server is not ready' },
        { machine },
      )
    }
  }

  await reloadKubeconfigs(target)
}

/** `desired`: all files of the machine, if those of previous settings are to be removed. */
const start = async (
  ctx: StepContext,
  machine: string,
  desired?: readonly ManagedFile[],
): Promise<void> => {
  const [facts, stamp] = await Promise.all([ctx.facts(machine), kubeadmStamp(ctx, machine)])
  if (!stamp) {
    throw problemError('unexpected-step-error', { reason: 'no kubeadm configuration' }, { machine })
  }

  const target = ctx.fleet.machine(machine)
  if (!ctx.overwrite) {
    requireOverwrite(
      ctx,
      await editsOfOthers(ctx, machine, missingManifests(ctx, machine, facts)),
      machine,
    )
  }

  try {
    // kubeadm would apply the patches that an earlier attempt has left.
    if (desired && isFirstStart(facts)) await removeUnusedParts(target, desired)
    await (isFirstStart(facts) ? startFirst(ctx, machine) : restart(ctx, machine, facts, stamp))
    await removePreviousGates(ctx, facts)
    if (facts.outdated?.includes('kubelet.service')) await waitForNode(ctx, machine)
    if (desired && !isFirstStart(facts)) await removeUnusedParts(target, desired)
    await target.write([stamp.file])
  } finally {
    ctx.forget(machine)
  }
}

/**
 * kubeadm writes the static pods with its own configuration. A new control plane serves nobody yet,
 * so nothing waits for it here.
 */
export const startControlPlane: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const seen = seenWith.get(facts) ?? (await see(ctx, machine, facts))
    seenWith.set(facts, seen)
    return seen
  },
  run: async (ctx, machine) => start(ctx, machine, await ctx.desired(machine)),
}

/**
 * Restarts the etcd member of a control plane with the etcd part of its new configuration. All
 * other files stay as they are on the machine, also in the stamp. So the next change of the whole
 * configuration finds out what else differs.
 */
export const restartEtcdPod = async (ctx: StepContext, machine: string): Promise<void> => {
  const [facts, files = []] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  const target = ctx.fleet.machine(machine)
  const own = files.filter(({ path }) => path === etcdPatchPath)
  await target.write(withRecords(own))

  const asOnMachine = async (file: ManagedFile): Promise<ManagedFile[]> => {
    if (own.includes(file) || facts.files[file.path] === sha256(file.content)) return [file]
    const content = await target.read(file.path)
    return content === undefined ? [] : [{ ...file, content }]
  }

  const read = (
    await Promise.all(files.filter(({ path }) => isReadAtStart(path)).map(asOnMachine))
  ).flat()
  const previous = await previousPatches(target, read)
  await start({ ...ctx, desired: async () => [...read, ...previous] }, machine)
}

/** A slow host needs minutes for the first start of etcd and the API server. */
const firstStartMs = 600_000
/**
 * Usually enough. Then the operator is told where to look, because a wrong flag would take the
 * whole time.
 */
const usualStartMs = 90_000

/** Waits only for the first API server. The final checks check all of them. */
export const waitForApi: StepWork = {
  observe: async (ctx) =>
    (await ctx.api(1500)) ? { state: 'done' } : { state: 'todo', reason: 'no API server answers' },
  run: async (ctx) => {
    if (await ctx.api(usualStartMs)) return

    const machine = controlPlanes(ctx.cluster)[0]?.name
    const log = machine
      ? `; its log: quorate ssh ${machine} -- "tail -n 5 /var/log/pods/kube-system_kube-apiserver-*/*/*.log"`
      : ''

    ctx.emit({
      type: 'note',
      level: 'warning',
      text: `no API server is ready after ${usualStartMs / 1000} s. A slow host may need several minutes${log}`,
    })

    if (!(await ctx.api(firstStartMs - usualStartMs))) {
      throw problemError('api-server-timed-out', { seconds: firstStartMs / 1000 })
    }
  },
}
