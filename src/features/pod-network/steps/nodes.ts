// Reads and changes the pod network on the machines.

import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { recordsDirectory } from '../../../model/managed-file.js'
import { cniConfigPath } from '../../../render/cni.js'
import { networkSettingsPath } from '../../../render/routes.js'
import type { StepContext } from '../../../steps/context.js'
import { adoptedStamp, stampPath } from '../../../steps/stamp.js'
import { getPodNetworkMode, type PodNetworkMode } from '../model.js'

const changingStamp = stampPath('pod-network-changing')

export interface NodeNetwork {
  /** Undefined if the machine is not a node yet. */
  mode: PodNetworkMode | 'changing' | undefined
  isAdopted: boolean
}

const parseMode = (settings: string): PodNetworkMode | undefined => {
  if (/^VXLAN_DEVICE=/m.test(settings)) return 'vxlan'
  if (/^POD_SUBNET=/m.test(settings)) return 'routed'

  return /^(PODS|PLUGIN_TCP)=/m.test(settings) ? 'plugin' : undefined
}

export const readNodeNetwork = async (machine: Machine): Promise<NodeNetwork> => {
  const [settings = '', changing, adopted] = await Promise.all(
    [networkSettingsPath, changingStamp, adoptedStamp].map((path) => machine.read(path)),
  )

  return {
    mode: changing === undefined ? parseMode(settings) : 'changing',
    isAdopted: adopted !== undefined,
  }
}

export const markNode = async ({ fleet }: StepContext, machine: string): Promise<void> => {
  await fleet.machine(machine).write([{ path: changingStamp, content: '\n', mode: 0o600 }])
}

export const unmarkNode = async ({ fleet }: StepContext, machine: string): Promise<void> => {
  await fleet.machine(machine).sh(`rm -f ${changingStamp}`)
}

/** Removes what other modes have left on a node that has its new files. */
export const cleanNode = async (
  ctx: StepContext,
  machine: string,
  { mayHavePlugin }: { mayHavePlugin: boolean },
): Promise<void> => {
  const parameters = {
    mode: getPodNetworkMode(ctx.cluster),
    may_have_plugin: mayHavePlugin ? 1 : '',
    pod_subnet: ctx.cluster.network.podSubnet,
    cni_config: cniConfigPath,
    records: recordsDirectory,
  }
  const script = guestScript('steps/clean-pod-network.sh', parameters, 'leave/plugins.sh')
  const { stdout } = await ctx.fleet.machine(machine).sh(script, { timeoutMs: 120_000 })
  ctx.invalidateCache(machine)

  for (const path of stdout.split('\n').filter(Boolean)) {
    const text = `renamed ${path} to *.set-aside. Reboot the machine to remove the interfaces and rules of that plugin`
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  }
}
