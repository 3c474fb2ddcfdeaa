// Reasons to refuse a change to a cluster that was adopted from kubeadm. A "kept" machine (one with
// `keep`) still runs its original containerd and kubelet; a "released" one gets quorate's in this
// change. The first of the recorded specs is the running one.

import { isNewerVersion, isOlderVersion } from '../../../base/version.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import { hasEtcdPod, isSameMachine, nodes, withoutMachines } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Baseline } from '../../../operate/change/baseline.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { refuseFailedChecks } from '../../../operate/change/guards/effects.js'
import { detectVersionChange } from '../../../operate/change/versions.js'
import type { PlanOptions } from '../../../operate/options.js'
import { listPackagedBinaries } from '../../../operate/reconcile/install/packages.js'
import { gatherPreflightFacts } from '../../../preflight/gather.js'
import { containerdDirectories } from '../../../preflight/rules/software.js'
import { cgroups, oldestKernel } from '../../../preflight/rules/system.js'
import { keepsComponents, keptMachines, releasedMachines } from '../model.js'
import { selectEtcdImage } from '../render.js'
import { changedSinceAdoption } from '../steps/original-files.js'
import { validateAdmission } from './admission.js'
import { validatePodConnectivity } from './pod-connectivity.js'
import { isTakeoverUnfinished } from './record.js'
import { toAdoptedState } from './tree.js'

/**
 * `keep` is valid only for a machine that `quorate adopt` found, and only until it has received
 * quorate's binaries.
 */
const validateKeptMachines = ({ cluster, files: recordedSpecs }: Baseline): Problem[] => {
  const latestSpec = recordedSpecs.at(-1)
  const isKept = (machine: (typeof cluster.machines)[number]): boolean =>
    latestSpec !== undefined &&
    keptMachines(latestSpec).some((candidate) => isSameMachine(candidate, machine))

  const reason = "quorate adopt did not find it, or it has since received quorate's binaries"
  return keptMachines(cluster).flatMap((machine) =>
    isKept(machine) ? [] : [problem('nothing-to-keep', { reason }, { machine: machine.name })],
  )
}

/**
 * Whether a running node gets quorate's binaries. A reinstalled host also loses
 * `keep`, but that is a repair.
 */
const replacesKeptBinaries = (
  { cluster, owners: hostIdentities }: Baseline,
  running: Cluster,
): boolean =>
  releasedMachines(running, cluster).some(({ name }) => hostIdentities.get(name)?.kubeletRuns)

/**
 * Changes that restart pods must wait until the takeover has finished, and the Kubernetes version
 * cannot change while components of the old version are kept.
 */
const validateChangeOrder = (baseline: Baseline): Problem[] => {
  const { cluster, files: recordedSpecs, takeover, intent } = baseline
  const [running] = recordedSpecs
  if (!running) return []

  const version = detectVersionChange(baseline)
  const changesProxy =
    running.keep?.kubeProxy !== undefined && cluster.keep?.kubeProxy === undefined
  if (
    isTakeoverUnfinished(takeover) &&
    (version || replacesKeptBinaries(baseline, running) || changesProxy)
  ) {
    return [
      problem('takeover-unfinished', {
        cluster: cluster.name,
        what: 'another version, or the removal of a keep field',
      }),
    ]
  }

  const keepsOldVersion =
    keptMachines(cluster).length > 0 ||
    cluster.keep?.kubeProxy?.image.endsWith(`:${cluster.kubernetesVersion}`) === false
  return version && keepsOldVersion
    ? [problem('kept-programs-outdated', { to: version.to, file: intent.file ?? 'FILE' })]
    : []
}

/**
 * Every machine restarts something, so a change begins only while the cluster can do without any
 * one of them.
 */
const validateHealth = (baseline: Baseline): Problem[] => {
  const { files: recordedSpecs, takeover, intended: unfinishedChange, checks } = baseline
  const [running] = recordedSpecs
  if (unfinishedChange || !running) return []
  if (isTakeoverUnfinished(takeover)) {
    return refuseFailedChecks({
      ...baseline,
      checks: checks.filter(({ id }) => !/^(machines\/(clocks|disk)|nodes\/)/.test(id)),
    })
  }

  return replacesKeptBinaries(baseline, running) ? refuseFailedChecks(baseline) : []
}

/**
 * Rejects an etcd downgrade. An image tag need not match the version of its binary, so the members
 * are queried. An unresponsive member fails a health check instead.
 */
const validateEtcdVersion = async ({
  baseline: { cluster, takeover, files: recordedSpecs },
  session,
}: ChangeContext): Promise<Problem[]> => {
  if (
    !cluster.machines.some(hasEtcdPod) ||
    !(isTakeoverUnfinished(takeover) || recordedSpecs.some(({ keep }) => keep?.etcdImage))
  ) {
    return []
  }

  const to = selectEtcdImage(cluster).version
  const queries = (await session()).ctx.etcd.map(
    async ({ client }) => (await client.status({ deadlineMs: 3000 })).version,
  )
  const versions = (await Promise.allSettled(queries)).flatMap((result) =>
    result.status === 'fulfilled' ? [result.value] : [],
  )
  const from = versions.find((version) => isNewerVersion(version, to))

  return from ? [problem('etcd-would-be-older', { from, to })] : []
}

/**
 * Checks the kernels before kube-proxy changes to nftables mode, in which it does not start on an
 * old kernel. Adopted nodes have had no preflight.
 */
const validateKernels = async ({
  baseline: { cluster, files: recordedSpecs, absent: unreachableWorkers },
  session,
}: ChangeContext): Promise<Problem[]> => {
  const [running] = recordedSpecs
  if (!running?.keep?.kubeProxy || cluster.keep?.kubeProxy) return []

  const { ctx } = await session()
  const nodeFacts = await Promise.all(
    nodes(withoutMachines(running, unreachableWorkers)).map(({ name }) => ctx.facts(name)),
  )

  return nodeFacts
    .filter(({ reachable, kernel }) => reachable && isOlderVersion(kernel, oldestKernel))
    .map(({ machine, kernel }) =>
      problem('kernel-too-old', { kernel, needs: oldestKernel }, { machine }),
    )
}

/**
 * Runs the preflight rules for quorate's containerd and kubelet on the nodes that will get them.
 */
const validateReleasedNodes = async ({
  baseline: { cluster, files: recordedSpecs, absent: unreachableWorkers },
  target: { fleet },
  options,
}: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  const [running] = recordedSpecs
  const released = running
    ? releasedMachines(running, withoutMachines(cluster, unreachableWorkers))
    : []
  const results = released.map(async (spec): Promise<Problem[]> => {
    const inspectOptions = {
      programs: listPackagedBinaries(cluster, spec),
      isNew: false,
      signal: options.signal,
    }
    const facts = await gatherPreflightFacts(
      cluster,
      spec,
      fleet.machine(spec.name),
      inspectOptions,
    )
    const subject = {
      cluster,
      machine: getMachineByName(cluster.machines, spec.name),
      facts,
      processor: facts.processor,
      allowUntestedOs: true,
    }

    return [cgroups, containerdDirectories].flatMap((rule) => rule(subject))
  })

  return (await Promise.all(results)).flat()
}

const findManualEdits = async ({
  baseline: { cluster, takeover, owners: hostIdentities },
  target: { fleet },
  options,
}: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  if (!takeover) return []

  const ctx = {
    adopted: toAdoptedState(cluster, takeover),
    fleet,
    overwrite: options.overwrite === true,
  }

  const results = await Promise.all(
    [...hostIdentities.keys()].map((machine) => changedSinceAdoption(ctx, machine)),
  )
  return results.flatMap((result) => result ?? [])
}

/**
 * Returns the problems that block a change to a cluster that was adopted from kubeadm, or whose
 * file has `keep` settings.
 */
export const validateTakeover = async (context: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  const { baseline } = context
  const hasKeepSettings = (cluster: Cluster) => keepsComponents(cluster) || cluster.keep
  if (!baseline.takeover && ![baseline.cluster, ...baseline.files].some(hasKeepSettings)) return []

  return [
    ...validateKeptMachines(baseline),
    ...validateChangeOrder(baseline),
    ...validateHealth(baseline),
    ...(await validateEtcdVersion(context)),
    ...(await validatePodConnectivity(context)),
    ...(await validateAdmission(context)),
    ...(await validateKernels(context)),
    ...(await validateReleasedNodes(context)),
    ...(await findManualEdits(context)),
  ]
}
