import { join, resolve } from 'node:path'
import { sha256 } from '../base/sha256.js'

/** Paths of one lab. Everything below `dir` belongs to the lab and is removed with it. */
export interface LabPaths {
  dir: string
  /** The name of the network namespace. */
  namespace: string
  /** Bridge in the namespace, to which every machine is connected. */
  bridge: string
  /** The private SSH key with which quorate logs in to the machines. */
  identity: string
  knownHosts: string
  /** The socket of the relay, the process that forwards connections into the namespace. */
  relaySocket: string
  relayState: string
  /** The images of `quorate image load`. */
  images: string
  /** Name of the lab's control groups. */
  cgroup: string
  /**
   * Contains the name of the lab whose network this one uses. Exists only for labs of hosted
   * clusters.
   */
  guestOf: string
  machine(name: string): MachinePaths
}

export interface MachinePaths {
  dir: string
  /** The overlayfs upperdir. */
  upper: string
  /** The overlayfs workdir. */
  work: string
  /** The mount point of the overlay. */
  root: string
  /** Holds the containerd, kubelet and etcd directories, which cannot be on the overlay. */
  data: string
  pid: string
  console: string
  /**
   * A marker file, created last and removed first in a machine's directory. If it does not exist,
   * the machine is created again.
   */
  written: string
}

/** `host`: the cluster that hosts the control plane, and whose network the machines join. */
export const labPaths = (stateRoot: string, cluster: string, host?: string): LabPaths => {
  const dir = resolve(stateRoot, 'labs', cluster)
  return {
    dir,
    namespace: `quorate-${host ?? cluster}`,
    bridge: 'br0',
    identity: join(dir, 'id'),
    knownHosts: join(dir, 'known_hosts'),
    relaySocket: getRelaySocketPath(dir),
    relayState: join(dir, 'relay.json'),
    images: join(dir, 'images'),
    cgroup: `quorate-${cluster}`,
    guestOf: join(dir, 'guest-of'),
    machine: (name) => {
      const machineDir = join(dir, 'machines', name)
      return {
        dir: machineDir,
        upper: join(machineDir, 'upper'),
        work: join(machineDir, 'work'),
        root: join(machineDir, 'root'),
        data: join(machineDir, 'data'),
        pid: join(machineDir, 'leader.json'),
        console: join(machineDir, 'console.log'),
        written: join(machineDir, 'written'),
      }
    },
  }
}

/**
 * The path of a socket is limited to 107 characters (unix(7)). If the state directory has a longer
 * path, the socket is in /run.
 */
const getRelaySocketPath = (dir: string): string => {
  const path = join(dir, 'relay.sock')
  return path.length <= 100 ? path : `/run/quorate-${sha256(dir).slice(0, 12)}.sock`
}

/**
 * A name for nspawn and for veth interfaces. At most 11 characters, because the prefix "vb-" is
 * added and an interface name is limited to 15.
 */
export const containerName = (cluster: string, machine: string): string =>
  `q${sha256(`${cluster}/${machine}`).slice(0, 10)}`
