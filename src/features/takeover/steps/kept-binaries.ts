// Step wrappers for nodes adopted from kubeadm. Such a node runs its original kubelet and
// containerd while it has `keep` in the cluster file, and gets quorate's when `keep` is removed.

import { getComponentVersions } from '../../../config/component-versions.js'
import { prepareToStopMember } from '../../../etcd/stop.js'
import { guestScript } from '../../../machine/guest-script.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import { hasEtcdPod } from '../../../model/cluster.js'
import { problem } from '../../../model/problem.js'
import { drainSeconds } from '../../../render/api-server-shutdown.js'
import { kubeletConfigPath } from '../../../render/worker-kubelet.js'
import type { StepContext } from '../../../steps/context.js'
import { adoptedStamp } from '../../../steps/stamp.js'
import type { StepWork } from '../../../steps/step.js'
import { listProvidedServices } from '../../../steps/units.js'

/**
 * Blocks the upload if the kubelet binary in `keep` is missing, as on a new or reinstalled host.
 */
export const withKeptKubelet = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await upload.observe(ctx, machine)
    const path = getMachineByName(ctx.cluster.machines, machine).keep?.kubelet
    if (path === undefined || !(await ctx.facts(machine)).reachable) return status

    const { exit } = await ctx.fleet
      .machine(machine)
      .exec(['test', '-x', path], { timeoutMs: 30_000, allowFailure: true })

    return exit === 1
      ? {
          state: 'blocked',
          problem: problem('nothing-to-keep', { reason: `it has no ${path}` }, { machine }),
        }
      : status
  },
  run: upload.run,
})

/** Numbers containerd's minor releases consecutively: 1.7 is 7, and its successor 2.0 is 8. */
const toReleaseIndex = (version: string): number => {
  const [, major, minor] = /(\d+)\.(\d+)/.exec(version) ?? []
  return Number(minor) + (major === '1' ? 0 : 8)
}

/**
 * containerd takes over running containers only from the minor version before, and 2.0 from 1.7
 * (containerd: RELEASES.md).
 */
export const takesOverContainers = (from: string, to: string): boolean => {
  const fromRelease = toReleaseIndex(from)
  const toRelease = toReleaseIndex(to)

  return toRelease === fromRelease || toRelease === fromRelease + 1
}

/**
 * Why the pods of an adopted node cannot keep running when it gets quorate's binaries.
 * render/kubelet.ts chooses the cgroup driver.
 */
const findPodRestartReason = async (
  ctx: StepContext,
  machine: string,
): Promise<string | undefined> => {
  const { files, versions, container } = await ctx.facts(machine)
  if (
    files[adoptedStamp] === undefined ||
    versions.kubelet !== undefined ||
    getMachineByName(ctx.cluster.machines, machine).keep
  ) {
    return undefined
  }

  const host = ctx.fleet.machine(machine)
  const config = await host.read(kubeletConfigPath)
  if (config === undefined) return undefined

  const usesSystemdDriver = /^cgroupDriver: systemd$/m.test(config)
  // quorate uses the systemd driver, unless the machine itself is a container.
  const needsSystemdDriver = container === undefined
  if (usesSystemdDriver !== needsSystemdDriver) return 'the cgroup driver changes'

  // Prints nothing if containerd is stopped, although its containers may still be running.
  const { stdout } = await host.sh(
    '"/proc/$(systemctl show -P MainPID containerd)/exe" --version',
    {
      timeoutMs: 30_000,
      allowFailure: true,
    },
  )

  const [from = 'an unknown version'] = /\d+\.\d+\.\d+/.exec(stdout) ?? []
  const to = getComponentVersions(ctx.cluster).containerd
  return takesOverContainers(from, to)
    ? undefined
    : `containerd ${to} does not take over the containers of ${from}`
}

/**
 * Before `install`, stops the pods that remain after the drain if they cannot survive it. Later
 * steps start the node again.
 */
export const withPodTermination = (install: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await install.observe(ctx, machine)
    const restartReason =
      status.state === 'todo' ? await findPodRestartReason(ctx, machine) : undefined
    if (status.state !== 'todo' || !restartReason) return status

    // The load balancer (`entry`) is not a pod, so it keeps running.
    const interrupts = listProvidedServices(getMachineByName(ctx.cluster.machines, machine)).filter(
      (part) => part !== 'entry',
    )
    return { ...status, reason: `${restartReason}, so all pods of the node restart`, interrupts }
  },
  run: async (ctx, machine) => {
    if (await findPodRestartReason(ctx, machine)) {
      if (hasEtcdPod(getMachineByName(ctx.cluster.machines, machine))) {
        await prepareToStopMember(ctx, machine)
      }
      const script = guestScript(
        'steps/stop-pods.sh',
        { patience: drainSeconds },
        'faults/functions.sh',
      )

      await ctx.fleet.machine(machine).sh(script, { timeoutMs: (3 * drainSeconds + 120) * 1000 })
    }

    await install.run(ctx, machine)
  },
})
