// Lazy loaders for the large modules behind the commands, and the interfaces of those modules.
// Commands call `context.load`, so that `quorate --help` starts without importing them.

import type { CachePruneResult } from '../bundle/prune.js'
import type { LoadedFile } from '../config/load-together.js'
import type { Emit } from '../model/event.js'
import type { Problem } from '../model/problem.js'
import type { HeldVersions } from '../model/settings/component-versions.js'
import type { watchCluster } from '../operate/watch/watch.js'
import type { Operations } from './operations.js'

export interface InitOptions {
  name: string
  controlPlanes: number
  workers: number
  balancers: number
  zones: number
  hosts?: boolean
  hardened?: boolean
}

/** One field of the cluster file, as `config explain` and docs/reference/fields.md show it. */
export interface FieldRow {
  path: string
  type: string
  default: string
  about: string
}

/** Functions of config/ for the command line. */
export interface ConfigOperations {
  /** Renders the cluster file that `quorate init` writes. */
  initText(options: InitOptions): string
  /** Loads several cluster files, and also reports conflicts between their clusters. */
  readTogether(files: readonly string[]): Promise<LoadedFile[]>
  /** The file with all defaults, as YAML. */
  defaults(file: string | undefined): Promise<string>
  fields(): Promise<FieldRow[]>
  schema(): Promise<string>
}

export interface BundleRow {
  name: string
  version: string
  kind: string
  source: string
  sizeBytes?: number
  digest?: string
  /** Whether it is in the local cache. */
  present: boolean
}

export interface VersionRow {
  version: string
  /** Empty for a version that is not pinned. */
  released: string
  /** Whether its checksums are part of quorate. */
  pinned: boolean
  /** For an unpinned version: the digest of its binaries, as clusters record it. */
  digest?: string
  /** Whether it is used when a cluster file names no version. */
  default: boolean
  /** Whether its bundle is in the local cache. */
  present: boolean
}

export interface BundleBuild {
  /** The Kubernetes version, if not the default. */
  version?: string
  /** The CPU architecture: amd64, arm64. */
  processor?: string
  /** The directory with the binaries of an unpinned version. */
  folder?: string
  /** The add-ons requested with --with. They match the values of `only` in bundle.yaml. */
  optional?: readonly string[]
  /** The versions requested with --with. */
  componentVersions?: HeldVersions
  emit: Emit
  signal: AbortSignal
  /** `modules` compiles from Go modules, `releases` downloads the official binaries. */
  source: 'modules' | 'releases' | 'auto'
}

/** Functions of bundle/ for the command line. */
export interface BundleOperations {
  build(
    options: BundleBuild,
  ): Promise<{ path: string; items: BundleRow[]; ms: number; built: number }>
  list(version?: string, processor?: string): Promise<BundleRow[]>
  versions(): Promise<VersionRow[]>
  verify(options: {
    emit: Emit
    signal: AbortSignal
  }): Promise<{ checked: number; problems: Problem[] }>
  exportTo(
    file: string,
    options: { emit: Emit; signal: AbortSignal },
  ): Promise<{ path: string; sizeBytes: number }>
  importFrom(file: string, options: { emit: Emit; signal: AbortSignal }): Promise<{ items: number }>
  prune(options: { dryRun: boolean }): Promise<CachePruneResult>
}

export interface Loaders {
  operations(): Promise<Operations>
  config(): Promise<ConfigOperations>
  bundle(): Promise<BundleOperations>
  watch(): Promise<{ watchCluster: typeof watchCluster }>
}

export const loaders: Loaders = {
  operations: () => import('../operate/index.js'),
  config: () => import('./adapt/config.js'),
  bundle: () => import('./adapt/bundle.js'),
  watch: () => import('../operate/watch/watch.js'),
}
