// A lab runs a cluster's machines as systemd-nspawn containers in a private network namespace on
// this computer. A relay process forwards connections into it. A "hosted" cluster has its control
// plane in another ("host") cluster, and its machines join the network of that cluster's lab.

import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { fallBackTo } from '../base/trace.js'
import { ensureHostPackages } from '../bundle/host-packages.js'
import { getControlDir } from '../machine/control-dir.js'
import type { Fleet } from '../machine/fleet.js'
import { createSshMachine, getMachineByName } from '../machine/ssh-fleet.js'
import { type Cluster, workers } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { listExternalApiEndpoints } from '../render/endpoint.js'
import { sshPort, waitForSsh } from './await-ssh.js'
import {
  cutPower,
  isRunning,
  mountRoot,
  removeMachine,
  removeVeth,
  startContainer,
  stopLabMachine,
} from './container.js'
import { detectCgroups } from './detect-cgroups.js'
import { raiseHostLimits } from './host-limits.js'
import { requireMemory } from './host-memory.js'
import { loadBridgeFilter, requireModules } from './host-modules.js'
import { imagePath, type LabImage, readImage } from './image.js'
import { ensureLabKeys } from './keys.js'
import { clearRemovalFlag } from './locks.js'
import { type MachineKeys, writeMachineRoot } from './machine-root.js'
import { buildNsenterPrefix, ensureLabNetwork, hasNetwork, requireFreeNetwork } from './network.js'
import { type LabPaths, labPaths } from './paths.js'
import { startRegistry } from './registry.js'
import { dialThroughRelay, readRelay, startRelay } from './relay.js'
import { requireRoot } from './require-root.js'
import { adviseLabRepair } from './ssh-repairs.js'
import { getLabGateway } from './subnet.js'

/**
 * The machines of one cluster on this computer. Every method can be repeated at any time, even
 * after a crash during an earlier call.
 */
export interface Lab {
  readonly paths: LabPaths
  readonly fleet: Fleet
  /**
   * Throws if this computer cannot run the machines: no root, too little memory, network in use, a
   * tool that cannot be installed. To be called before long work.
   */
  requireHost(emit?: Emit): Promise<void>
  /** The part of `requireHost` that installs no packages and loads no modules. */
  requireResources(): Promise<void>
  /**
   * Sets up kernel limits, the network, SSH keys and the relay. Unless `pulls` is false, also
   * starts the registry mirror. Boots nothing. Throws the problems of `requireHost`.
   */
  prepare(emit?: Emit, options?: { pulls?: boolean }): Promise<void>
  isRunning(machine: string): Promise<boolean>
  /**
   * Starts a machine unless it runs, and waits until its SSH port responds. Throws
   * machine-boot-timed-out if it does not.
   */
  boot(machine: string, image: LabImage, signal?: AbortSignal): Promise<void>
  /** Stops a machine and deletes its disks. Does nothing if it does not exist. */
  remove(machine: string): Promise<void>
  /** Power loss without a clean shutdown. The disks stay. */
  powerOff(machine: string): Promise<void>
  freeze(machine: string): Promise<void>
  thaw(machine: string): Promise<void>
  /** Gives one machine more CPU time than the others, from its boot on. Undefined resets it. */
  favour(machine: string | undefined): Promise<void>
  /** Port on 127.0.0.1 that forwards to the endpoint. Undefined if the lab is not prepared. */
  relayPort(): Promise<number | undefined>
}

/**
 * An open SSH connection saves a login: the next quorate command needs only 10 ms for each machine.
 * `down` closes it, as does this time without use.
 */
const persistSeconds = 600

/**
 * A balancer uses little CPU time, but must react in time: a check that is a quarter of a second
 * late moves the virtual IP. On real hardware, it never competes with the API servers of other
 * machines, so its weight is higher here.
 */
const balancerWeight = 8

/**
 * Control planes and etcd members together get as much CPU time as all workers together. Otherwise,
 * etcd loses its leader when the pods of many workers start at the same time. On real hardware,
 * each machine has its own CPUs.
 */
const getCpuWeight = (cluster: Cluster, machine: string): number => {
  const { roles } = getMachineByName(cluster.machines, machine)
  if (roles.every((role) => role === 'balancer')) return balancerWeight
  if (roles.includes('worker')) return 1

  const controlMachines = cluster.machines.filter(
    (candidate) => candidate.roles.includes('control-plane') || candidate.roles.includes('etcd'),
  )
  return Math.max(1, Math.ceil(workers(cluster).length / controlMachines.length))
}

/**
 * CPU weight of the machine that should start first. If the first API server is up early, the
 * sequential cluster-wide steps can run while the other machines start.
 */
const favouredWeight = 8

/** Returns the lab of a cluster. Nothing is created before `prepare` and `boot`. */
export const openLab = (cluster: Cluster, stateRoot: string): Lab => {
  const hostCluster = cluster.hosted?.host
  const paths = labPaths(stateRoot, cluster.name, hostCluster?.name)
  const sshSettings = {
    controlDir: getControlDir(`lab/${cluster.name}`),
    knownHostsFile: paths.knownHosts,
    identityFile: paths.identity,
    prefix: buildNsenterPrefix(paths),
    // The user's SSH settings for real hosts, such as a jump host, do not apply to lab machines.
    configFile: 'none',
    // Cheaper algorithms, because this network cannot be intercepted. OpenSSH's default
    // post-quantum key exchange takes 90 ms of CPU time per login, and hardware AES takes a third
    // less time than the default cipher.
    options: ['KexAlgorithms=curve25519-sha256', 'Ciphers=aes128-gcm@openssh.com'],
    persistSeconds,
    keepConnection: true,
    adviseRepair: (code: string, machine: string) => adviseLabRepair(paths, code, machine),
  }

  const cgroups = detectCgroups(paths.cgroup)
  const machines = cluster.machines.map(({ name, address, roles }) =>
    createSshMachine({ name, address, roles, ssh: { user: 'root', port: sshPort } }, sshSettings),
  )
  let keys: Promise<Map<string, MachineKeys>> | undefined
  let favouredMachine: string | undefined

  const getKeys = async (name: string): Promise<MachineKeys> => {
    keys ??= ensureLabKeys(paths, cluster.machines)
    const machineKeys = (await keys).get(name)
    if (!machineKeys) throw new Error(`no keys for ${name}`)
    return machineKeys
  }

  /** Creates the disk content of a machine before its first boot. */
  const ensureDisk = async (name: string, image: LabImage): Promise<LabImage> => {
    const machinePaths = paths.machine(name)
    if (!existsSync(machinePaths.written)) {
      await mkdir(machinePaths.dir, { recursive: true, mode: 0o700 })
      await writeMachineRoot(
        machinePaths.upper,
        cluster,
        getMachineByName(cluster.machines, name),
        await getKeys(name),
        image.digest,
      )

      await replaceFile(imagePath(machinePaths.dir), JSON.stringify(image))
      await writeFile(machinePaths.written, '')
    }

    // A machine keeps the image that it was created from, because changing the lower layers of a
    // mounted overlay is undefined (overlayfs documentation).
    return readImage(machinePaths.dir)
  }

  const start = async (name: string, image: LabImage): Promise<void> => {
    // Removes the remains of an interrupted boot or removal, or of a power loss.
    const hasDisk = existsSync(paths.machine(name).written)
    if (hasDisk) await stopLabMachine(paths, cluster.name, name)
    else await removeMachine(paths, cluster.name, name)

    await getMachineByName(machines, name).disconnect()
    await removeVeth(paths, cluster.name, name)
    await mountRoot(paths, name, await ensureDisk(name, image))

    const weight = name === favouredMachine ? favouredWeight : getCpuWeight(cluster, name)
    await startContainer(paths, cluster.name, name, weight)
  }

  const requireResources = async (): Promise<void> => {
    if (cluster.network.zoneSubnets) throw problemError('lab-has-one-subnet', {})

    requireRoot()
    if (!hostCluster) {
      await requireFreeNetwork(paths, cluster.network.machineSubnet)
    } else if (!(await hasNetwork(labPaths(stateRoot, hostCluster.name)))) {
      throw problemError('host-cluster-lab-missing', {
        cluster: cluster.name,
        host: hostCluster.name,
        file: cluster.hosted?.hostFile ?? '',
      })
    }

    const running = await Promise.all(
      cluster.machines.map((machine) => isRunning(paths, machine.name)),
    )
    await requireMemory(cluster.machines.filter((_, i) => !running[i]))
  }

  const requireHost = async (emit: Emit = () => undefined): Promise<void> => {
    await requireResources()
    await ensureHostPackages(emit, 'lab')
    await requireModules(cluster)
  }

  const prepare: Lab['prepare'] = async (emit = () => undefined, { pulls = true } = {}) => {
    await requireHost(emit)
    await raiseHostLimits(cluster.machines.length + (hostCluster?.machines.length ?? 0), emit)
    if (cluster.network.plugin.kind !== 'routed') await loadBridgeFilter(emit)

    await withDiskFullError('lab', async () => {
      await clearRemovalFlag(paths)
      if (hostCluster) await recordHostLab(paths, hostCluster.name)
      else await ensureLabNetwork(paths, cluster.network.machineSubnet)

      keys = ensureLabKeys(paths, cluster.machines)
      await keys
      await startRelay(paths, listExternalApiEndpoints(cluster))
      if (!pulls) return

      // A hosted cluster uses the registry of its host's lab.
      const { name, network } = hostCluster ?? cluster
      const gateway = getLabGateway(network.machineSubnet)
      await startRegistry(labPaths(stateRoot, name), stateRoot, gateway, emit)
    })
  }

  return {
    paths,
    fleet: {
      isLab: true,
      machine: (name) => getMachineByName(machines, name),
      dial: (host, port, options) => dialThroughRelay(paths, host, port, options),
      close: async () => {
        await Promise.all(machines.map((machine) => machine.close()))
      },
    },
    requireHost,
    requireResources,
    prepare,
    isRunning: (machine) => isRunning(paths, machine),
    boot: async (name, image, signal) => {
      const { address } = getMachineByName(cluster.machines, name)
      if (!(await isRunning(paths, name))) await withDiskFullError(name, () => start(name, image))
      await waitForSsh(paths, name, address, signal)
    },
    remove: async (name) => {
      await machines.find((machine) => machine.name === name)?.disconnect()
      await removeMachine(paths, cluster.name, name)
    },
    powerOff: (machine) => cutPower(paths, cluster.name, machine),
    freeze: (machine) => cgroups.setFrozen(machine, true),
    thaw: (machine) => cgroups.setFrozen(machine, false),
    favour: async (machine) => {
      const previous = favouredMachine
      favouredMachine = machine
      if (previous === undefined) return

      // A machine that was not started, or has stopped, has no cgroup whose weight could be
      // changed.
      await cgroups
        .setWeight(previous, getCpuWeight(cluster, previous))
        .catch(fallBackTo(undefined))
    },
    relayPort: async () => (await readRelay(paths))?.port,
  }
}

/** Converts the error of a full disk on this computer to disk-full. */
const withDiskFullError = async (subject: string, work: () => Promise<void>): Promise<void> => {
  try {
    await work()
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code !== 'ENOSPC' && code !== 'EDQUOT') throw error
    throw problemError(
      'disk-full',
      { command: `create ${subject}`, said: message },
      { cause: error },
    )
  }
}

/**
 * Written before everything else of a hosted cluster's lab, so that `down` always knows which lab
 * owns the network.
 */
const recordHostLab = async (paths: LabPaths, host: string): Promise<void> => {
  await mkdir(paths.dir, { recursive: true, mode: 0o700 })
  await replaceFile(paths.guestOf, `${host}\n`)
}

/** The lab whose network this one shares. Undefined if it has its own. */
export const readHostLab = async (
  cluster: string,
  stateRoot: string,
): Promise<string | undefined> =>
  (await readFile(labPaths(stateRoot, cluster).guestOf, 'utf8').catch(fallBackTo(''))).trim() ||
  undefined

/** Labs whose machines use the network of this one. */
export const listHostedLabs = async (cluster: string, stateRoot: string): Promise<string[]> => {
  const labs = await listLabs(stateRoot)
  const hosts = await Promise.all(labs.map((name) => readHostLab(name, stateRoot)))
  return labs.filter((_, i) => hosts[i] === cluster)
}

/** Names of the labs on this computer, running or not. */
export const listLabs = async (stateRoot: string): Promise<string[]> =>
  (await readdir(join(stateRoot, 'labs')).catch(fallBackTo([])))
    .filter((name) => !name.startsWith('.'))
    .sort()
