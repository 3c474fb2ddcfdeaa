import type { ClusterAccess } from '../../drill/faults/scope.js'
import type { MeasuredCluster } from '../../drill/probes/measured-cluster.js'
import type { LabImage } from '../../lab/image.js'
import type { Emit } from '../../model/event.js'

/**
 * Where the machines of a cluster come from: a lab on this computer (lab.ts), or existing hosts
 * (hosts.ts). Commands call its methods and ask for its capabilities, not for its kind.
 */
export interface Provider {
  /** The command that applies a cluster file to these machines. */
  readonly applyCommand: 'up' | 'apply'

  /**
   * The machines share the CPUs and the kernel of this computer, and no operator can reach them
   * from another.
   */
  readonly isLocal: boolean

  /** Present if quorate can switch the machines on and off. */
  readonly power?: PowerControl

  /** Present if quorate creates and deletes the machines. Otherwise the user provides them. */
  readonly provisioner?: Provisioner

  /** What a drill needs, apart from SSH, to inject faults from outside of a machine. */
  readonly faultAccess: Pick<ClusterAccess, 'lab'>

  /** True only if the machine is known to be off, so that nothing has to wait for it. */
  isPoweredOff(machine: string): Promise<boolean>

  getMachineState(machine: string): Promise<MachineState>

  /**
   * The port on 127.0.0.1 that forwards to the API endpoint, if clients cannot connect directly.
   */
  getRelayPort(): Promise<number | undefined>

  /** What probes need to reach the network of the machines, and to get CPU time beside them. */
  getProbeAccess(): Pick<MeasuredCluster, 'network' | 'cgroups'>

  /** Keeps the machines from delaying this process while it measures an outage. */
  prioritiseMeasurement(): void
}

export interface MachineState {
  /** `absent`: the machine is in the cluster file, but was not created. */
  status: 'running' | 'stopped' | 'unreachable' | 'absent'
  /** Time since its start. Absent if it is not running. */
  ageMs?: number
}

export interface PowerControl {
  /** A machine that is still shutting down counts as running. */
  isRunning(machine: string): Promise<boolean>

  /** Starts an existing machine, and waits for its SSH port. */
  powerOn(machine: string, signal?: AbortSignal): Promise<void>

  /** Cuts the power without a shutdown. The disks stay. */
  powerOff(machine: string): Promise<void>
}

/** Creates and deletes machines. Every method can be repeated, even after a crash. */
export interface Provisioner {
  /** Throws if the machines cannot be created, for example for lack of memory. */
  validate(emit: Emit): Promise<void>
  /** The part of `validate` that installs nothing on this computer. */
  validateReadOnly(): Promise<void>

  /**
   * Sets up what the machines share, such as their network. With `pulls: false`, they get no
   * registry.
   */
  prepare(emit: Emit, options?: { pulls?: boolean }): Promise<void>

  exists(machine: string): boolean

  /** Whether a machine of this name was created with this address. */
  hasAddress(machine: string, address: string): Promise<boolean>

  /** Creates a machine if it does not exist, starts it, and waits for its SSH port. */
  boot(machine: string, image: LabImage, signal?: AbortSignal): Promise<void>

  /** Gives one machine more CPU time than the others. Undefined restores the usual shares. */
  prioritise(machine: string | undefined): Promise<void>

  /** Stops a machine and deletes its disks. */
  remove(machine: string): Promise<void>
}
