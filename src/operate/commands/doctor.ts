import { resolve } from 'node:path'
import type { CommonLogin } from '../../discover/logins.js'
import { type Diagnosis, examination } from '../../doctor/examine.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { rulesNamed } from '../../doctor/programs.js'
import { readPaths } from '../../doctor/read-paths.js'
import type { Discovery } from '../../model/survey.js'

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
  /** For relative paths. Default: that of the process. */
  cwd?: string
  signal?: AbortSignal
}

/** The code for live clusters is loaded only for them. */
const discoverOf = async ({
  paths,
  hosts = [],
  kubeconfig,
  context,
  cwd = process.cwd(),
  ...rest
}: DoctorRequest): Promise<Discovery> => {
  const { signal } = rest
  const ofApi =
    kubeconfig === undefined
      ? undefined
      : await (await import('../../discover/survey-kubeconfig.js')).discoverKubeconfig(
          resolve(cwd, kubeconfig),
          {
            context,
            ...(signal ? { signal } : {}),
          },
        )

  const unread = {
    what: 'the hosts',
    reason: 'load balancers, kubelets and keys need --ssh USER@HOST',
  }
  if (hosts.length === 0) {
    return ofApi
      ? { ...ofApi, unexamined: [...ofApi.unexamined, unread] }
      : readPaths(paths, cwd, signal)
  }

  return (await import('../../discover/survey-cluster.js')).discoverCluster({
    ...rest,
    hosts,
    ...(ofApi ? { ofApi } : {}),
  })
}

/** Reads configuration and applies the rules. Needs no cluster file, state directory or bundle. */
export const doctor = async (request: DoctorRequest): Promise<Diagnosis & { patch?: Patch }> => {
  for (const pattern of request.ignore ?? []) rulesNamed(pattern.split('@')[0] ?? '')
  const examined = examination(await discoverOf(request), request.ignore, request.apiBackends)
  if (!request.diff || request.hosts?.length) return examined.diagnosis

  const { patchOf } = await import('../../doctor/patch/patch.js')
  return { ...examined.diagnosis, patch: patchOf(examined, request.cwd ?? process.cwd()) }
}
