// The steps that start and restart the static pods of a control plane. kubeadm generates their
// manifests (its "outputs"), and a marker file, the `control-plane` stamp, holds the digest of the
// configuration that they run with. The entry point is `startControlPlane`.

import { sha256 } from '../base/sha256.js'
import { until } from '../base/until.js'
import type { EtcdAccess } from '../etcd/access.js'
import { findMachineMember, readMemberList } from '../etcd/members.js'
import { promoteLearner } from '../etcd/membership.js'
import { prepareToStopAfterApiServer, prepareToStopMember } from '../etcd/stop.js'
import { validateEncryptionChange } from '../features/encryption/steps/unsafe-change.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import { controlPlanes, getTopology } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { listPublicNames } from '../observe/components/log-line.js'
import { apiServerUrl } from '../render/endpoint.js'
import {
  etcdPatchPath,
  kubeadmConfigPath,
  withoutEndpoint,
  withoutImageTags,
} from '../render/kubeadm.js'
import type { StepContext } from './context.js'
import { needEtcdQuorum, unlessComponentsFail } from './diagnosis/watch.js'
import { collectEffects } from './edits/compare.js'
import { recordPath, withRecords } from './edits/last-written.js'
import { requireOverwrite, setAsideFiles } from './edits/set-aside.js'
import {
  findInactiveGate,
  hangsWithoutEtcd,
  listHealthGateUnits,
  removeUnusedGates,
} from './health-gates.js'
import { buildStamp, type Stamp, stampPath } from './stamp.js'
import {
  getStaticPodPath,
  isKubeadmInput,
  isRestartUnfinished,
  kubeletFiles,
  listKubeadmOutputPaths,
  listStaticPodPaths,
  looksUnedited,
  manifestDigestsPath,
  runsEtcdStaticPod,
  skippedKubeadmPhases,
  staticPods,
  unfinishedRestartStamp,
} from './static-pods/files.js'
import { findRejectedFlag } from './static-pods/flags.js'
import { inspectKubeadmOutputs } from './static-pods/inspect.js'
import { withNodeLease } from './static-pods/node-lease.js'
import { findPeerEdits } from './static-pods/peer-edits.js'
import { restartStaticPods, resumeStaticPodRestart } from './static-pods/restart.js'
import { requireStartable } from './static-pods/startable.js'
import { readLeftoverPatches, removeUnusedParts } from './static-pods/unused.js'
import type { StepStatus, StepWork } from './step.js'
import { waitForNode } from './wait-for-node.js'

/**
 * Whether the control plane components read a file only at startup. This applies to kubeadm's input
 * for the manifests, and to kubeconfigs with a certificate.
 */
const isReadAtStart = (path: string): boolean =>
  isKubeadmInput(path) ||
  path === '/etc/kubernetes/controller-manager.conf' ||
  path === '/etc/kubernetes/scheduler.conf'

export { isRestartUnfinished }

/**
 * Builds the stamp that records which configuration the static pods of a control plane were started
 * with. Undefined if there is no desired configuration yet.
 */
export const buildKubeadmStamp = async (
  ctx: StepContext,
  machine: string,
): Promise<Stamp | undefined> => {
  const files = await ctx.desired(machine)
  const startupFiles = files?.filter(({ path }) => isReadAtStart(path)) ?? []
  if (startupFiles.length === 0) return undefined

  const contents = startupFiles.map(({ content }) =>
    withoutImageTags(withoutEndpoint(String(content))),
  )
  return buildStamp('control-plane', ...contents, ctx.cluster.kubernetesVersion)
}

export const etcdManifestPath = getStaticPodPath('etcd')
export const controlPlaneFiles = [
  ...staticPods.map(getStaticPodPath),
  ...kubeletFiles,
  manifestDigestsPath,
]

/** Whether the API server's local etcd member is a learner, which serves none of its requests. */
const usesLearner = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const usesLocalMember = runsEtcdStaticPod(ctx, machine) && getTopology(ctx.cluster) === 'stacked'
  if (!usesLocalMember) return false
  if (!(await ctx.inService())) return false

  const membership = await readMemberList(ctx)
  const member = findMachineMember(
    membership?.members ?? [],
    getMachineByName(ctx.cluster.machines, machine),
  )
  return member?.isLearner === true
}

const reloadKubeconfigs = async (machine: Machine): Promise<void> => {
  const script = guestScript('steps/reload-kubeconfigs.sh', {}, 'faults/functions.sh')
  const { exit, stdout, stderr } = await machine.sh(script, {
    timeoutMs: 250_000,
    allowFailure: true,
  })

  if (exit !== 0) {
    throw problemError(
      'kubeadm-failed',
      { what: 'a restart', output: (stdout + stderr).trim().slice(-600) },
      { machine: machine.name },
    )
  }
}

/**
 * Lists the static pod manifests that are missing on a machine. Returns none for a known machine
 * that is unreachable, because it may only be powered off.
 */
const listMissingManifests = (
  ctx: StepContext,
  machine: string,
  { reachable, files }: MachineFacts,
): string[] => {
  const { knownAddresses }: EtcdAccess = ctx
  const isKnown =
    knownAddresses?.has(getMachineByName(ctx.cluster.machines, machine).address) &&
    !ctx.dataLost?.has(machine)
  if (!reachable && isKnown) return []

  return listStaticPodPaths(ctx, machine).filter((path) => files[path] === undefined)
}

const isFirstStart = ({ files }: MachineFacts): boolean =>
  files[stampPath('control-plane')] === undefined &&
  staticPods.every((component) => files[getStaticPodPath(component)] === undefined)

/** Derives the status of the step from the machine's facts alone, without running kubeadm. */
const evaluateFacts = (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  stamp: Stamp | undefined,
): StepStatus => {
  if (!stamp) return { state: 'todo', reason: 'not configured yet' }

  const stampDigest = facts.files[stamp.file.path]
  const interrupts = stampDigest ? listInterruptions(ctx, machine) : []
  if (isRestartUnfinished(facts)) {
    return {
      state: 'todo',
      reason: 'the last restart of its static pods was not completed',
      interrupts,
    }
  }

  if (stampDigest !== stamp.digest) {
    return {
      state: 'todo',
      reason: 'static pods still run with another configuration or other certificates',
      interrupts,
    }
  }

  const missingPaths = listStaticPodPaths(ctx, machine).filter(
    (path) => facts.files[path] === undefined,
  )
  if (missingPaths.length > 0) {
    return { state: 'todo', reason: `missing: ${missingPaths.join(', ')}`, interrupts }
  }

  const missingKubeletFiles = kubeletFiles.filter(
    (path) => facts.files[path] === undefined && facts.files[recordPath(path)] !== undefined,
  )
  if (missingKubeletFiles.length > 0) {
    return {
      state: 'todo',
      reason: `missing: ${missingKubeletFiles.join(', ')}`,
      interrupts: ['kubelet'],
    }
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

  const inactiveGate = findInactiveGate(ctx, facts)
  return inactiveGate
    ? { state: 'todo', reason: `${inactiveGate} is not running` }
    : { state: 'done' }
}

const listInterruptions = (ctx: StepContext, machine: string): InterruptedService[] =>
  runsEtcdStaticPod(ctx, machine) ? ['etcd', 'api-server'] : ['api-server']

/**
 * Compares the files on a machine with a kubeadm dry run. A kubeadm failure is returned, not
 * thrown, because earlier steps may still install or replace kubeadm. If it fails after those, the
 * step reports it before changing anything.
 */
const tryInspectOutputs = (ctx: StepContext, machine: string, isStampCurrent: boolean) =>
  inspectKubeadmOutputs(ctx, machine, isStampCurrent).catch((error: unknown) => {
    if (error instanceof ProblemError && error.problem.code === problemCodes['kubeadm-failed']) {
      return error
    }
    throw error
  })

/** Whether kubeadm failed on the user's `controlPlane.patches`. */
const isPatchFailure = ({ cluster }: StepContext, { problem }: ProblemError): boolean =>
  Boolean(cluster.controlPlane?.patches) &&
  /patch|runtime\.Object/.test(String(problem.data.output))

/** Determines the status from the facts and, where those are not enough, from a kubeadm dry run. */
const observeControlPlane = async (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
): Promise<StepStatus> => {
  const stamp = await buildKubeadmStamp(ctx, machine)
  const status = evaluateFacts(ctx, machine, facts, stamp)
  if (status.state === 'done' && looksUnedited(listKubeadmOutputPaths(ctx, machine), facts)) {
    return status
  }

  const encryptionProblem = await validateEncryptionChange(ctx, machine)
  if (encryptionProblem) return { state: 'blocked', problem: encryptionProblem }

  // A newly created manifest would not have the manual edits of the other control planes.
  const peerEdits = await findPeerEdits(ctx, machine, listMissingManifests(ctx, machine, facts))
  const peerComparisons = peerEdits.map((edit) => ({ edit }))
  if (!stamp || isFirstStart(facts)) return { ...status, ...collectEffects(peerComparisons) }

  const isStampCurrent = facts.files[stamp.file.path] === stamp.digest
  const outputs = await tryInspectOutputs(ctx, machine, isStampCurrent)
  if (outputs instanceof ProblemError) {
    if (isPatchFailure(ctx, outputs)) return { state: 'blocked', problem: outputs.problem }

    return {
      state: 'todo',
      reason: 'kubeadm cannot write its manifests',
      interrupts: listInterruptions(ctx, machine),
      ...collectEffects(peerComparisons),
    }
  }

  const effects = collectEffects([...outputs, ...peerComparisons])
  const flagProblem = await findRejectedFlag(ctx.fleet.machine(machine), outputs)
  if (flagProblem) return { state: 'blocked', problem: flagProblem, ...effects }

  const replacedPaths = outputs
    .filter(({ action, live }) => action === 'write' && live !== undefined)
    .map(({ path }) => path)
  if (replacedPaths.length === 0 || status.state === 'blocked') return { ...status, ...effects }

  const reason = status.state === 'todo' ? status.reason : `different: ${replacedPaths.join(', ')}`
  return { state: 'todo', reason, interrupts: listInterruptions(ctx, machine), ...effects }
}

/** Cached, because a kubeadm dry run is slow, and one command observes a step several times. */
const statusCache = new WeakMap<MachineFacts, StepStatus>()

const startFirstTime = async (ctx: StepContext, machine: string): Promise<void> => {
  const parameters = {
    config: kubeadmConfigPath,
    skip: skippedKubeadmPhases,
    units: listHealthGateUnits(ctx, machine).join(' '),
    manifests: listStaticPodPaths(ctx, machine).join(' '),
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

/** Completes a restart that an earlier command began, and warns if that restart failed. */
const finishEarlierRestart = async (
  ctx: StepContext,
  machine: string,
  target: Machine,
): Promise<void> => {
  const result = await resumeStaticPodRestart(target)
  if (!result?.failure) return

  const { code, data } = result.failure
  ctx.emit({
    type: 'note',
    level: 'warning',
    text: `the restart by an earlier command failed (${code}): ${data.reason}`,
    machine,
  })
}

const waitForLocalApiServer = async (machine: string, target: Machine): Promise<void> => {
  const script = guestScript(
    'steps/await-api-server.sh',
    { ready: `${apiServerUrl(target)}/readyz` },
    'faults/functions.sh',
    'steps/startup-timeout.sh',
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

/** Restarts the static pods of an existing control plane with the desired configuration. */
const restart = async (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  stamp: Stamp,
): Promise<void> => {
  const target = ctx.fleet.machine(machine)
  await finishEarlierRestart(ctx, machine, target)

  const isStampCurrent = facts.files[stamp.file.path] === stamp.digest
  const outputs = await inspectKubeadmOutputs(ctx, machine, isStampCurrent)
  await requireStartable(target, outputs)

  // A file whose edits are now in the cluster file loses only comments, so it gets no warning.
  const outputsWithWarning = outputs.filter(({ isEditInClusterFile }) => !isEditInClusterFile)
  const outputsWithoutWarning = outputs.filter(({ isEditInClusterFile }) => isEditInClusterFile)
  await setAsideFiles(ctx, machine, outputsWithWarning)
  await setAsideFiles({ ...ctx, emit: () => {} }, machine, outputsWithoutWarning)

  // An etcd member without a manifest is already down. It is started without these checks, because
  // the other members may need it for quorum.
  const etcdOutput = outputs.find(
    ({ path, live }) => path === etcdManifestPath && live !== undefined,
  )
  if (etcdOutput?.action === 'write') {
    const restartsApiServer = outputs.some(
      ({ path, action }) => path === getStaticPodPath('kube-apiserver') && action === 'write',
    )
    if (restartsApiServer) await prepareToStopAfterApiServer(ctx, machine)
    else await prepareToStopMember(ctx, machine)
  }

  // After a failed or killed restart, the previous configuration must not count as applied.
  await target.write([{ ...stamp.file, content: unfinishedRestartStamp }])

  const needsPromotion = await usesLearner(ctx, machine)
  const options = {
    units: listHealthGateUnits(ctx, machine),
    awaitsApi: !needsPromotion,
    publicNames: listPublicNames(ctx.cluster),
    restartsApiWithEtcd: hangsWithoutEtcd(ctx, machine),
  }
  const failure = await withNodeLease(ctx, target, () =>
    restartStaticPods(target, outputs, options),
  )
  if (failure) throw new ProblemError(failure)

  if (needsPromotion) {
    await promoteLearner(ctx, getMachineByName(ctx.cluster.machines, machine))
    await waitForLocalApiServer(machine, target)
  }

  await reloadKubeconfigs(target)
}

/**
 * Starts or restarts the static pods, then writes the stamp. Pass all files of the machine as
 * `desiredFiles` to also remove the files that previous settings left behind.
 */
const startOrRestart = async (
  ctx: StepContext,
  machine: string,
  desiredFiles?: readonly ManagedFile[],
): Promise<void> => {
  const [facts, stamp] = await Promise.all([ctx.facts(machine), buildKubeadmStamp(ctx, machine)])
  if (!stamp) {
    throw problemError('unexpected-step-error', { reason: 'no kubeadm configuration' }, { machine })
  }

  const target = ctx.fleet.machine(machine)
  if (!ctx.overwrite) {
    const peerEdits = await findPeerEdits(ctx, machine, listMissingManifests(ctx, machine, facts))
    requireOverwrite(ctx, peerEdits, machine)
  }

  try {
    if (isFirstStart(facts)) {
      // kubeadm would otherwise apply patches left by an earlier attempt.
      if (desiredFiles) await removeUnusedParts(target, desiredFiles)
      await startFirstTime(ctx, machine)
    } else {
      await restart(ctx, machine, facts, stamp)
    }

    await removeUnusedGates(ctx, facts)
    if (facts.outdated?.includes('kubelet.service')) await waitForNode(ctx, machine)
    if (desiredFiles && !isFirstStart(facts)) await removeUnusedParts(target, desiredFiles)

    await target.write([stamp.file])
  } finally {
    ctx.invalidateCache(machine)
  }
}

/**
 * Starts the control plane on a machine, or restarts it when its configuration has changed. kubeadm
 * writes the static pod manifests. A new control plane has no clients yet, so this step does not
 * wait for it to become ready.
 */
export const startControlPlane: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const status = statusCache.get(facts) ?? (await observeControlPlane(ctx, machine, facts))
    statusCache.set(facts, status)
    return status
  },
  run: async (ctx, machine) => startOrRestart(ctx, machine, await ctx.desired(machine)),
}

/**
 * Restarts the etcd member of a control plane with only the etcd part of its new configuration. All
 * other files keep their current content, and the stamp is computed from that content, so the next
 * full apply still detects what else differs.
 */
export const restartEtcdPod = async (ctx: StepContext, machine: string): Promise<void> => {
  const [facts, files = []] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  const target = ctx.fleet.machine(machine)
  const etcdPatches = files.filter(({ path }) => path === etcdPatchPath)
  await target.write(withRecords(etcdPatches))

  const withLiveContent = async (file: ManagedFile): Promise<ManagedFile | undefined> => {
    const isUpToDate = etcdPatches.includes(file) || facts.files[file.path] === sha256(file.content)
    if (isUpToDate) return file

    const content = await target.read(file.path)
    return content === undefined ? undefined : { ...file, content }
  }

  const startupFiles = files.filter(({ path }) => isReadAtStart(path))
  const results = await Promise.all(startupFiles.map(withLiveContent))
  const liveFiles = results.filter((file) => file !== undefined)
  const oldPatches = await readLeftoverPatches(target, liveFiles)

  await startOrRestart({ ...ctx, desired: async () => [...liveFiles, ...oldPatches] }, machine)
}

/** A slow host needs minutes for the first start of etcd and the API server. */
const firstStartTimeoutMs = 600_000

/** Waits until any one API server is ready. The final checks cover all of them. */
export const waitForApi: StepWork = {
  observe: async (ctx) =>
    (await ctx.api(1500)) ? { state: 'done' } : { state: 'todo', reason: 'no API server responds' },
  run: async (ctx) => {
    const machines = controlPlanes(ctx.cluster).map(({ name }) => name)
    const server =
      machines.length > 0 ? `the API server of ${machines.join(' or ')}` : 'an API server'
    const waitsFor = `${server} to respond`

    const throwTimeout = (): never => {
      throw problemError('api-server-timed-out', { seconds: firstStartTimeoutMs / 1000 })
    }

    const wait = (signal: AbortSignal): Promise<unknown> =>
      until(
        { waitsFor, everyMs: 100, withinMs: firstStartTimeoutMs, signal },
        () => ctx.api(3000),
        throwTimeout,
      )

    await unlessComponentsFail(
      ctx,
      [{ machines, checkId: 'control-plane/ready', isUnmet: true }, needEtcdQuorum(ctx)],
      wait,
    )
  },
}
