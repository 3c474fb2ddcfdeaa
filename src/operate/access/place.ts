import { existsSync, readFileSync } from 'node:fs'
import { unknownVersion } from '../../config/rules/version.js'
import { isSupported } from '../../config/versions.js'
import { openLab } from '../../lab/lab.js'
import type { Fleet } from '../../machine/fleet.js'
import { sshFleet } from '../../machine/ssh-fleet.js'
import { type Cluster, type MachineSpec, type SshAccess, sameMachine } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { subject } from '../../model/subject.js'
import { createHostsProvider } from '../provider/hosts.js'
import { createLabProvider } from '../provider/lab.js'
import type { Provider } from '../provider/provider.js'
import { parseChange } from '../state/change-record.js'
import { withRecordedLogin } from '../state/recorded-login.js'
import { type Place, placeOfName, type StateDir, stateOf, stateRoot } from '../state/state.js'

/** A cluster, the provider of its machines, the access to them, and its local state. */
export interface Target {
  cluster: Cluster
  provider: Provider
  fleet: Fleet
  state: StateDir
}

/**
 * The place where the cluster was created counts, independent of the current file. Before that, SSH
 * settings in the file mean existing hosts. Throws cluster-in-two-places.
 */
export const placeOf = (cluster: Cluster): Place =>
  placeOfName(cluster.name) ??
  (cluster.machines.every((machine) => machine.ssh === undefined) ? 'lab' : 'hosts')

/**
 * Kubernetes version of the last change of this cluster. Undefined if there was none from this
 * computer.
 */
const runningVersion = ({ cluster, intended }: StateDir): string | undefined => {
  const path = [cluster, intended].find((one) => existsSync(one))
  return path && parseChange(readFileSync(path, 'utf8'), path).cluster.kubernetesVersion
}

/**
 * A cluster whose file names no version keeps the one that it runs. A newer quorate with another
 * default must not upgrade it.
 */
const withRunningVersion = (
  { versionByDefault, ...cluster }: Cluster,
  state: StateDir,
): Cluster => {
  const found = versionByDefault ? runningVersion(state) : undefined
  if (found === undefined) return cluster
  if (!isSupported(found)) throw problemError('unknown-kubernetes-version', unknownVersion(found))
  return { ...cluster, kubernetesVersion: found }
}

/** Opens no connections yet. */
export const targetOf = (given: Cluster, place: Place): Target => {
  subject.place = place
  const state = stateOf(given.name, place)
  const cluster = withRecordedLogin(withRunningVersion(given, state), state)

  if (place === 'lab') {
    const lab = openLab(cluster, stateRoot())
    return { cluster, provider: createLabProvider(cluster, lab), fleet: lab.fleet, state }
  }

  const fleet = sshFleet(cluster)
  return { cluster, provider: createHostsProvider(fleet), fleet, state }
}

const loginFields = ['user', 'port', 'identityFile', 'knownHostsFile', 'jump'] as const

/**
 * A cluster as it runs. Its machines are reached as the current file says. Most settings are common
 * to all machines. So if one changes for all others that had the same value, it also changes for a
 * machine that is not in the file any more. The host cluster of a hosted control plane may have
 * changed since the last change of this one.
 */
export const reachedAs = (
  { machines, hosted }: Pick<Cluster, 'machines' | 'hosted'>,
  running: Cluster,
): Cluster => {
  const now = (machine: MachineSpec): MachineSpec | undefined =>
    machines.find((other) => sameMachine(machine, other))

  const likeOthers = (left: MachineSpec): SshAccess => {
    const settings = loginFields.map((field) => {
      const others = running.machines
        .filter((machine) => machine.ssh?.[field] === left.ssh?.[field])
        .flatMap((machine) => now(machine) ?? [])
      const values = new Set(others.map((other) => other.ssh?.[field]))

      return [field, values.size === 1 ? [...values][0] : left.ssh?.[field]]
    })

    return Object.fromEntries(
      [['address', left.ssh?.address], ...settings].filter(([, value]) => value !== undefined),
    )
  }

  return {
    ...running,
    ...(hosted && running.hosted ? { hosted: { ...running.hosted, host: hosted.host } } : {}),
    machines: running.machines.map((machine) => {
      const ssh = now(machine)?.ssh ?? (machine.ssh && likeOthers(machine))
      return ssh ? { ...machine, ssh } : machine
    }),
  }
}
