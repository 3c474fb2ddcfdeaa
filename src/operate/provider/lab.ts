import { existsSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../../base/trace.js'
import { detectCgroups } from '../../lab/detect-cgroups.js'
import type { Lab } from '../../lab/lab.js'
import { powerOn } from '../../lab/power-on.js'
import type { Cluster } from '../../model/cluster.js'
import { requireCompatibleLabs } from './compatible-labs.js'
import type { MachineState, Provider, Provisioner } from './provider.js'
import { raisePriority } from './raise-priority.js'

const readMachineState = async (lab: Lab, machine: string): Promise<MachineState> => {
  const paths = lab.paths.machine(machine)

  const directory = await stat(paths.dir).catch(fallBackTo(undefined))
  if (!directory) return { status: 'absent' }
  if (!(await lab.isRunning(machine))) return { status: 'stopped' }

  // This file is written when the machine starts, so its age is the uptime.
  const pidFile = await stat(paths.pid).catch(fallBackTo(undefined))
  if (!pidFile) return { status: 'running' }

  return { status: 'running', ageMs: Date.now() - pidFile.mtimeMs }
}

const createProvisioner = (cluster: Cluster, lab: Lab): Provisioner => ({
  validate: async (emit) => {
    await requireCompatibleLabs(cluster)
    await lab.requireHost(emit)
  },

  validateReadOnly: async () => {
    await requireCompatibleLabs(cluster)
    await lab.requireResources()
  },

  hasAddress: async (machine, address) => {
    const settingsPath = join(lab.paths.machine(machine).upper, 'etc/quorate-lab')
    const settings = await readFile(settingsPath, 'utf8').catch(fallBackTo(''))
    return settings.includes(`ADDRESS=${address}/`)
  },

  exists: (machine) => existsSync(lab.paths.machine(machine).written),
  prepare: lab.prepare,
  boot: lab.boot,
  prioritise: lab.favour,
  remove: lab.remove,
})

/** A lab: the machines are containers on this computer, which quorate controls completely. */
export const createLabProvider = (cluster: Cluster, lab: Lab): Provider => ({
  applyCommand: 'up',
  isLocal: true,
  power: {
    isRunning: lab.isRunning,
    powerOn: (machine, signal) => powerOn(lab, machine, signal),
    powerOff: lab.powerOff,
  },
  provisioner: createProvisioner(cluster, lab),
  faultAccess: { lab },
  isPoweredOff: async (machine) => !(await lab.isRunning(machine)),
  getMachineState: (machine) => readMachineState(lab, machine),
  getRelayPort: lab.relayPort,
  getProbeAccess: () => ({
    network: lab.paths.namespace,
    cgroups: detectCgroups(lab.paths.cgroup),
  }),
  prioritiseMeasurement: raisePriority,
})
