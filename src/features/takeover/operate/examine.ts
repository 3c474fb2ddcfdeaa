import { isOlderKernel } from '../../../base/kernel.js'
import { pick } from '../../../machine/ssh-fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import { hasEtcdPod, nodes, sameMachine, withoutMachines } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Baseline } from '../../../operate/change/baseline.js'
import type { Context } from '../../../operate/change/context.js'
import { failedChecks } from '../../../operate/change/guards/effects.js'
import { versionsIn } from '../../../operate/change/versions.js'
import type { PlanOptions } from '../../../operate/options.js'
import { packagedPrograms } from '../../../operate/reconcile/install/packages.js'
import { lookAtHost } from '../../../preflight/look.js'
import { containerdDirectories } from '../../../preflight/rules/software.js'
import { cgroups, oldestKernel } from '../../../preflight/rules/system.js'
import { isNewer } from '../../../steps/newer-version.js'
import { keepsPrograms, keptMachines, releasedMachines } from '../model.js'
import { etcdImageOf } from '../render.js'
import { changedSinceAdoption } from '../steps/owners-files.js'
import { validateAdmission } from './admission.js'
import { validatePodsReach } from './pods-reach.js'
import { isUnfinished } from './record.js'
import { adoptedIn } from './tree.js'

/**
 * Only a machine that `quorate adopt` found has programs to keep, and only until it has got
 * quorate's.
 */
const keptWithoutReason = ({ cluster, files }: Baseline): Problem[] => {
  const last = files.at(-1)
  const isKept = (machine: (typeof cluster.machines)[number]): boolean =>
    last !== undefined && keptMachines(last).some((candidate) => sameMachine(candidate, machine))

  const reason = 'quorate adopt did not find it, or it has got the programs of quorate since'
  return keptMachines(cluster).flatMap((machine) =>
    isKept(machine) ? [] : [problem('nothing-to-keep', { reason }, { machine: machine.name })],
  )
}

/**
 * Whether a running node gets quorate's programs. A host that was installed again also loses
 * `keep`, but that is a repair.
 */
const releases = ({ cluster, owners }: Baseline, running: Cluster): boolean =>
  releasedMachines(running, cluster).some(({ name }) => owners.get(name)?.kubeletRuns)

/** The takeover changes nothing that makes pods restart, and the kept programs have one version. */
const wrongOrder = (baseline: Baseline): Problem[] => {
  const { cluster, files, takeover, intent } = baseline
  const [running] = files
  if (!running) return []

  const version = versionsIn(baseline)
  const changesProxy =
    running.keep?.kubeProxy !== undefined && cluster.keep?.kubeProxy === undefined
  if (isUnfinished(takeover) && (version || releases(baseline, running) || changesProxy)) {
    return [
      problem('takeover-unfinished', {
        cluster: cluster.name,
        what: 'another version, or the end of a field keep',
      }),
    ]
  }

  const keeps =
    keptMachines(cluster).length > 0 ||
    cluster.keep?.kubeProxy?.image.endsWith(`:${cluster.kubernetesVersion}`) === false
  return version && keeps
    ? [problem('kept-programs-outdated', { to: version.to, file: intent.file ?? 'FILE' })]
    : []
}

/**
 * Every machine restarts something, so a change begins only while the cluster can do without any
 * one of them.
 */
const unhealthy = (baseline: Baseline): Problem[] => {
  const { files, takeover, intended, checks } = baseline
  const [running] = files
  if (intended || !running) return []
  if (isUnfinished(takeover)) {
    return failedChecks({
      ...baseline,
      checks: checks.filter(({ id }) => !/^(machines\/(clocks|disk)|nodes\/)/.test(id)),
    })
  }

  return releases(baseline, running) ? failedChecks(baseline) : []
}

/**
 * The tag of an image need not be the version of its program, so the members are asked. One that
 * does not answer fails a check.
 */
const olderEtcd = async ({
  baseline: { cluster, takeover, files },
  session,
}: Context): Promise<Problem[]> => {
  if (
    !cluster.machines.some(hasEtcdPod) ||
    !(isUnfinished(takeover) || files.some(({ keep }) => keep?.etcdImage))
  ) {
    return []
  }

  const to = etcdImageOf(cluster).version
  const asked = (await session()).ctx.etcd.map(
    async ({ client }) => (await client.status({ deadlineMs: 3000 })).version,
  )
  const versions = (await Promise.allSettled(asked)).flatMap((one) =>
    one.status === 'fulfilled' ? [one.value] : [],
  )
  const from = versions.find((version) => isNewer(version, to))

  return from ? [problem('etcd-would-be-older', { from, to })] : []
}

/** Adopted nodes have had no preflight, and their kube-proxy would not start with nftables. */
const olderKernels = async ({
  baseline: { cluster, files, absent },
  session,
}: Context): Promise<Problem[]> => {
  const [running] = files
  if (!running?.keep?.kubeProxy || cluster.keep?.kubeProxy) return []

  const { ctx } = await session()
  const seen = await Promise.all(
    nodes(withoutMachines(running, absent)).map(({ name }) => ctx.facts(name)),
  )

  return seen
    .filter(({ reachable, kernel }) => reachable && isOlderKernel(kernel, oldestKernel))
    .map(({ machine, kernel }) =>
      problem('kernel-too-old', { kernel, needs: oldestKernel.join('.') }, { machine }),
    )
}

/** What the preflight would have refused, and quorate's containerd and kubelet need. */
const unfitNodes = async ({
  baseline: { cluster, files, absent },
  target: { fleet },
  options,
}: Context<PlanOptions>): Promise<Problem[]> => {
  const [running] = files
  const released = running ? releasedMachines(running, withoutMachines(cluster, absent)) : []
  const found = released.map(async (spec): Promise<Problem[]> => {
    const look = { programs: packagedPrograms(cluster, spec), isNew: false, signal: options.signal }
    const facts = await lookAtHost(cluster, spec, fleet.machine(spec.name), look)
    const subject = {
      cluster,
      machine: pick(cluster.machines, spec.name),
      facts,
      processor: facts.processor,
      allowUntestedOs: true,
    }

    return [cgroups, containerdDirectories].flatMap((rule) => rule(subject))
  })

  return (await Promise.all(found)).flat()
}

const changedByHand = async ({
  baseline: { cluster, takeover, owners },
  target: { fleet },
  options,
}: Context<PlanOptions>): Promise<Problem[]> => {
  if (!takeover) return []

  const ctx = {
    adopted: adoptedIn(cluster, takeover),
    fleet,
    overwrite: options.overwrite === true,
  }

  const found = await Promise.all(
    [...owners.keys()].map((machine) => changedSinceAdoption(ctx, machine)),
  )
  return found.flatMap((one) => one ?? [])
}

/** Reasons against a change of a cluster that kubeadm built, or of a file that says so. */
export const validateTakeover = async (context: Context<PlanOptions>): Promise<Problem[]> => {
  const { baseline } = context
  if (
    !baseline.takeover &&
    ![baseline.cluster, ...baseline.files].some((one) => keepsPrograms(one) || one.keep)
  ) {
    return []
  }

  return [
    ...keptWithoutReason(baseline),
    ...wrongOrder(baseline),
    ...unhealthy(baseline),
    ...(await olderEtcd(context)),
    ...(await validatePodsReach(context)),
    ...(await validateAdmission(context)),
    ...(await olderKernels(context)),
    ...(await unfitNodes(context)),
    ...(await changedByHand(context)),
  ]
}
