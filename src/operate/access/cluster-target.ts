import { openLab } from '../../lab/lab.js'
import type { Fleet } from '../../machine/fleet.js'
import { createSshFleet } from '../../machine/ssh-fleet.js'
import {
  type Cluster,
  hasSshSettings,
  isSameMachine,
  type MachineSpec,
  type SshAccess,
} from '../../model/cluster.js'
import { hintContext } from '../../model/hint-context.js'
import { createHostsProvider } from '../provider/hosts.js'
import { createLabProvider } from '../provider/lab.js'
import type { Provider } from '../provider/provider.js'
import { withRecordedLogin } from '../state/recorded-login.js'
import { withRecordedVersions } from '../state/recorded-versions.js'
import {
  findProviderName,
  getStateDir,
  getStateRoot,
  type ProviderName,
  type StateDir,
} from '../state/state.js'
import { withPassCollector } from './pass-fleet.js'

/**
 * What a command works on: a cluster, the provider of its machines, SSH access to them, and its
 * local state.
 */
export interface Target {
  cluster: Cluster
  provider: Provider
  fleet: Fleet
  state: StateDir
}

/**
 * An existing cluster keeps the provider that it was created with, whatever the file says now. A
 * new cluster uses existing hosts if its file has SSH settings. Throws cluster-in-two-places.
 */
export const chooseProviderName = (cluster: Cluster): ProviderName =>
  findProviderName(cluster.name) ?? (hasSshSettings(cluster) ? 'hosts' : 'lab')

/** Combines a cluster spec with its provider and local state. Opens no connections yet. */
export const createTarget = (spec: Cluster, providerName: ProviderName): Target => {
  hintContext.place = providerName
  const state = getStateDir(spec.name, providerName)
  const cluster = withRecordedLogin(withRecordedVersions(spec, providerName), state)

  if (providerName === 'lab') {
    const lab = openLab(cluster, getStateRoot())
    const fleet = withPassCollector(lab.fleet)
    return { cluster, provider: createLabProvider(cluster, lab), fleet, state }
  }

  const fleet = createSshFleet(cluster)
  return { cluster, provider: createHostsProvider(fleet), fleet: withPassCollector(fleet), state }
}

const loginFields = ['user', 'port', 'identityFile', 'knownHostsFile', 'jump'] as const

/**
 * Returns the running cluster with the settings of the current cluster file that say how to operate
 * it, and need no `apply`: SSH and the pace of rollouts. A hosted control plane also gets the
 * current spec of its host cluster, which may have changed since.
 */
export const withCurrentAccess = (
  { machines, hosted, rollout }: Pick<Cluster, 'machines' | 'hosted' | 'rollout'>,
  { rollout: _, ...running }: Cluster,
): Cluster => {
  const findInFile = (machine: MachineSpec): MachineSpec | undefined =>
    machines.find((other) => isSameMachine(machine, other))

  // A machine that was removed from the file has no current SSH settings. Most settings are common
  // to all machines, so it gets a new value if all machines that shared its old value now agree on
  // one.
  const inferSshAccess = (removed: MachineSpec): SshAccess => {
    const settings = loginFields.map((field) => {
      const oldValue = removed.ssh?.[field]
      const peers = running.machines
        .filter((machine) => machine.ssh?.[field] === oldValue)
        .flatMap((machine) => findInFile(machine) ?? [])
      const newValues = [...new Set(peers.map((peer) => peer.ssh?.[field]))]

      return [field, newValues.length === 1 ? newValues[0] : oldValue]
    })

    const entries = [['address', removed.ssh?.address], ...settings]
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }

  const withCurrentSsh = (machine: MachineSpec): MachineSpec => {
    const ssh = findInFile(machine)?.ssh ?? (machine.ssh && inferSshAccess(machine))
    return ssh ? { ...machine, ssh } : machine
  }

  return {
    ...running,
    ...(rollout ? { rollout } : {}),
    ...(hosted && running.hosted ? { hosted: { ...running.hosted, host: hosted.host } } : {}),
    machines: running.machines.map(withCurrentSsh),
  }
}
