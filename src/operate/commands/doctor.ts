// `quorate doctor` finds misconfigurations in local configuration files, or in a running cluster
// that it reads over SSH or the Kubernetes API.

import { resolve } from 'node:path'
import type { CommonLogin } from '../../discover/logins.js'
import { findRules } from '../../doctor/analyzers.js'
import { analyzeDiscovery, type Diagnosis } from '../../doctor/diagnose.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { readPaths } from '../../doctor/read-paths.js'
import type { Discovery } from '../../model/discovery.js'

export interface DoctorRequest extends CommonLogin {
  /** Files and directories. */
  paths: readonly string[]
  /**
   * Machines of a live cluster, from which all others are found: HOST or USER@HOST, each with an
   * optional :PORT. They replace `paths`.
   */
  hosts?: readonly string[]
  /**
   * Path of a kubeconfig for a live cluster, and one of its contexts. Default: the current context.
   */
  kubeconfig?: string | undefined
  context?: string | undefined
  /** Findings to silence: `RULE` or `PROGRAM/*`, optionally with `@HOST` or `@FILE`. */
  ignore?: readonly string[]
  /**
   * Backends of haproxy and upstreams of nginx that serve the Kubernetes API, if doctor does not
   * recognise them.
   */
  apiBackends?: readonly string[]
  /** Adds a patch for the files in `paths` to the result. */
  diff?: boolean
  /** Base of relative paths. Default: the working directory of the process. */
  cwd?: string
  signal?: AbortSignal
}

const discoverThroughApi = async (
  kubeconfigPath: string,
  context: string | undefined,
  signal: AbortSignal | undefined,
): Promise<Discovery> => {
  const { discoverKubeconfig } = await import('../../discover/kubeconfig.js')
  return discoverKubeconfig(kubeconfigPath, { context, ...(signal ? { signal } : {}) })
}

/** Reads hosts, the API or local files. The code for live clusters is loaded on demand. */
const discover = async ({
  paths,
  hosts = [],
  kubeconfig,
  context,
  cwd = process.cwd(),
  ...options
}: DoctorRequest): Promise<Discovery> => {
  const { signal } = options
  const apiDiscovery =
    kubeconfig === undefined
      ? undefined
      : await discoverThroughApi(resolve(cwd, kubeconfig), context, signal)

  if (hosts.length > 0) {
    const { discoverCluster } = await import('../../discover/cluster.js')
    return discoverCluster({ ...options, hosts, ...(apiDiscovery ? { apiDiscovery } : {}) })
  }

  if (!apiDiscovery) return readPaths(paths, cwd, signal)

  const skippedHosts = {
    what: 'the hosts',
    reason: 'load balancers, kubelets and keys need --ssh USER@HOST',
  }
  return { ...apiDiscovery, unexamined: [...apiDiscovery.unexamined, skippedHosts] }
}

/** Reads configuration and applies the rules. Needs no cluster file, state directory or bundle. */
export const doctor = async (request: DoctorRequest): Promise<Diagnosis & { patch?: Patch }> => {
  // Throws for an unknown rule before anything is read.
  for (const pattern of request.ignore ?? []) findRules(pattern.split('@')[0] ?? '')

  const discovery = await discover(request)
  const result = analyzeDiscovery(discovery, request.ignore, request.apiBackends)
  if (!request.diff || request.hosts?.length) return result.diagnosis

  const { buildCorrectionPatch } = await import('../../doctor/patch/patch.js')
  return { ...result.diagnosis, patch: buildCorrectionPatch(result, request.cwd ?? process.cwd()) }
}
