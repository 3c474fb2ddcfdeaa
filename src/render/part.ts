// The extension point of the control plane. A feature returns a "part": the flags, environment
// variables and files that it adds to the API server, controller-manager or scheduler.
// control-plane-parts.ts merges them.

import { type HostedComponent, hostedFilesDir } from '../features/hosted/render/names.js'
import type { Cluster, FlaggedComponent, MachineSpec } from '../model/cluster.js'

/**
 * The directory of the cluster's keys on this computer. With `readOnly`, nothing may be created
 * there.
 */
export interface KeyStore {
  dir: string
  readOnly: boolean
}

/**
 * A file that a component reads at `partPath(name)`. Names are unique across components, and
 * consist of letters, digits, `-`, `_` and `.`. A secret appears in no plan and no record. Its
 * function returns undefined if the secret does not exist yet and the store is read-only.
 */
export type PartFile = { name: string } & (
  | { content: string }
  | { secret: (keys: KeyStore) => Promise<string | undefined> }
)

/** What a feature adds to one component. */
export interface ComponentPart {
  /** Override quorate's flags of the same name. The user's `extraArgs` override these. */
  flags?: Record<string, string>
  /** Visible to everybody who can read pods, so it must hold no secrets. */
  environment?: Record<string, string>
  /** A change restarts the component. If it then fails, its previous files are restored. */
  files?: PartFile[]
  /**
   * Directories that the component writes to. On a machine, they are created and stay. In a hosted
   * pod, they are deleted with the pod.
   */
  writes?: string[]
}

export type ControlPlanePart = Partial<Record<FlaggedComponent, ComponentPart>>

/** `machine` is undefined for a hosted control plane. */
export type Feature = (cluster: Cluster, machine: MachineSpec | undefined) => ControlPlanePart

export const partsDir = hostedFilesDir

/**
 * The path of a file for flags and for other files. It is the same in a static pod, on its machine,
 * and in a hosted pod.
 */
export const partPath = (name: string): string => `${partsDir}/${name}`

export const binaryByComponent = {
  apiServer: 'kube-apiserver',
  controllerManager: 'kube-controller-manager',
  scheduler: 'kube-scheduler',
} as const satisfies Record<FlaggedComponent, HostedComponent>

export const componentByBinary = {
  'kube-apiserver': 'apiServer',
  'kube-controller-manager': 'controllerManager',
  'kube-scheduler': 'scheduler',
} as const satisfies Record<HostedComponent, FlaggedComponent>

export const components = Object.values(componentByBinary)
