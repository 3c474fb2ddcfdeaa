import { isOlderKernel } from '../../../base/kernel.js'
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
import { isNewer } from '../../../steps/newer-version.js'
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
const validateKeptMachines = ({ cluster, files }: Baseline): Problem[] => {
  const latestFile = files.at(-1)
  const isKept = (machine: (typeof cluster.machines)[number]): boolean =>
    latestFile !== undefined &&
    keptMachines(latestFile).some((candidate) => isSameMachine(candidate, machine))

  const reason = "quorate adopt did not find it, or it has since received quorate's binaries"
  return keptMachines(cluster).flatMap((machine) =>
    isKept(machine) ? [] : [problem('nothing-to-keep', { reason }, { machine: machine.name })],
  )
}

/**
 * Whether a running node gets quorate's binaries. A reinstalled host also loses
 * `keep`, but that is a repair.
 */
const replacesKeptBinaries = ({ cluster, owners }: Baseline, running: Cluster): boolean =>
  releasedMachines(running, cluster).some(({ name }) => owners.get(name)?.kubeletRuns)

/**
 * Changes that restart pods must wait until the takeover has finished, and the Kubernetes version
 * cannot change while components of the old version are kept.
 */
const validateChangeOrder = (baseline: Baseline): Problem[] => {
  const { cluster, files, takeover, intent } = baseline
  const [running] = files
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
  const { files, takeover, intended, checks } = baseline
  const [running] = files
  if (intended || !running) return []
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
  baseline: { cluster, takeover, files },
  session,
}: ChangeContext): Promise<Problem[]> => {
  if (
    !cluster.machines.some(hasEtcdPod) ||
    !(isTakeoverUnfinished(takeover) || files.some(({ keep }) => keep?.etcdImage))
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
  const from = versions.find((version) => isNewer(version, to))

  return from ? [problem('etcd-would-be-older', { from, to })] : []
}

/**
 * Adopted nodes have had no preflight, and kube-proxy does not start in nftables mode on an old
 * kernel.
 */
const validateKernels = async ({
  baseline: { cluster, files, absent },
  session,
}: ChangeContext): Promise<Problem[]> => {
  const [running] = files
  if (!running?.keep?.kubeProxy || cluster.keep?.kubeProxy) return []

  const { ctx } = await session()
  const nodeFacts = await Promise.all(
    nodes(withoutMachines(running, absent)).map(({ name }) => ctx.facts(name)),
  )

  return nodeFacts
    .filter(({ reachable, kernel }) => reachable && isOlderKernel(kernel, oldestKernel))
    .map(({ machine, kernel }) =>
      problem('kernel-too-old', { kernel, needs: oldestKernel.join('.') }, { machine }),
    )
}

/**
 * Runs the preflight rules for quorate's containerd and kubelet on the nodes that will get them.
 */
const validateReleasedNodes = async ({
  baseline: { cluster, files, absent },
  target: { fleet },
  options,
}: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  const [running] = files
  const released = running ? releasedMachines(running, withoutMachines(cluster, absent)) : []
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
  baseline: { cluster, takeover, owners },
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
    [...owners.keys()].map((machine) => changedSinceAdoption(ctx, machine)),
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
