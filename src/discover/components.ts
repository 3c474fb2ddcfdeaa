// Matches the processes of a host with the systemd units and static pods that start them.

import { posix } from 'node:path'
import type { VolumeMount } from '../client/kubernetes-container.js'
import type { Volume } from '../client/kubernetes-pod-spec.js'
import { parseYamlOrUndefined } from '../doctor/live/topology.js'
import {
  type DiscoveredComponent,
  type DiscoveredFile,
  type DiscoveredProcess,
  discoveredComponents,
} from '../model/discovery.js'
import type { HostFacts, RunningProcess, SystemdUnit } from './host-facts.js'

/** A component on a host. `locate` maps a path as the component sees it to the host path. */
export interface HostComponent {
  process: DiscoveredProcess
  /** False if a unit or a manifest defines the component, but it has no process. */
  runs: boolean
  /** It runs in a regular pod, so its configuration is in the API instead of on the host. */
  isFromApi?: boolean
  locate: (path: string) => string
}

/** Parses a command line into flag values. If a flag is repeated, the last value wins. */
export const parseProcessFlags = (argv: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    argv.flatMap((arg, i) => {
      const [, name, value] = /^--?([a-zA-Z][^=]*)(?:=(.*))?$/s.exec(arg) ?? []
      if (name === undefined) return []

      const next = argv[i + 1]
      const separateValue = next === undefined || next.startsWith('-') ? 'true' : next
      return [[name, value ?? separateValue]]
    }),
  )

const parseEtcdEnvironment = (environment: readonly string[]): Record<string, string> =>
  parseProcessFlags(
    environment.map((variable) =>
      variable.replace(
        /^ETCD_([^=]*)/,
        (_, name: string) => `--${name.toLowerCase().replaceAll('_', '-')}`,
      ),
    ),
  )

/** For each component, the flags that name its configuration file, and its default paths. */
const configLocations: Partial<
  Record<DiscoveredComponent, { flags: string[]; defaultPaths: string[] }>
> = {
  haproxy: {
    flags: ['-f'],
    defaultPaths: ['/etc/haproxy/haproxy.cfg', '/usr/local/etc/haproxy/haproxy.cfg'],
  },
  nginx: {
    flags: ['-c'],
    defaultPaths: ['/etc/nginx/nginx.conf', '/usr/local/nginx/conf/nginx.conf'],
  },
  keepalived: {
    flags: ['-f', '--use-file'],
    defaultPaths: ['/etc/keepalived/keepalived.conf', '/usr/local/etc/keepalived/keepalived.conf'],
  },
  corosync: { flags: ['-c'], defaultPaths: ['/etc/corosync/corosync.conf'] },
  pacemaker: { flags: [], defaultPaths: ['/var/lib/pacemaker/cib/cib.xml'] },
}

/** The configuration files in the arguments, or else the default paths, which may not exist. */
const listConfigPaths = (program: DiscoveredComponent, argv: readonly string[]): string[] => {
  const { flags = [], defaultPaths = [] } = configLocations[program] ?? {}
  const args = argv.flatMap((arg) => (arg.startsWith('--') ? arg.split('=') : [arg]))
  const explicitPaths = args.filter(
    (arg, i) => flags.includes(args[i - 1] ?? '') && !arg.includes('$'),
  )
  return explicitPaths.length > 0 ? explicitPaths : defaultPaths
}

interface StaticPod {
  program: DiscoveredComponent
  manifest: string
  argv: string[]
  /** Pairs of container path and host path, the longest container path first. */
  mounts: [string, string][]
}

const toList = <T>(value: unknown): T[] =>
  Array.isArray(value) ? value.filter((item) => item !== null) : []

const parseStaticPods = ({ path, text }: DiscoveredFile): StaticPod[] => {
  const spec = parseYamlOrUndefined(text)?.spec
  return toList<Record<string, unknown>>(spec?.containers).flatMap(
    ({ command, args, image, volumeMounts }) => {
      const argv = [...toList(command), ...toList(args)].map(String)
      const names = [argv[0] ?? '', String(image)].map((reference) =>
        posix.basename(reference).replace(/[:@].*/, ''),
      )
      const program = discoveredComponents.find((candidate) => names.includes(candidate))

      const mounts = toList<Partial<VolumeMount>>(volumeMounts).flatMap(
        ({ name, mountPath, subPath = '' }): [string, string][] => {
          const volume = toList<Partial<Volume>>(spec.volumes).find(
            (candidate) => candidate.name === name,
          )
          const hostPath = volume?.hostPath?.path
          if (!hostPath || !mountPath) return []

          const containerPath = posix.resolve('/', String(mountPath))
          return [[containerPath, posix.join(String(hostPath), String(subPath))]]
        },
      )

      if (!program) return []

      mounts.sort(([a], [b]) => b.length - a.length)
      return [{ program, manifest: path, argv, mounts }]
    },
  )
}

interface Invocation
  extends Partial<
    Pick<RunningProcess, 'pid' | 'inContainer' | 'cwd' | 'executable' | 'environment'>
  > {
  program: DiscoveredComponent
  argv: string[]
}

const toComponent = (
  { program, argv, pid, inContainer, cwd = '/', ...invocation }: Invocation,
  pod?: StaticPod,
  unit?: SystemdUnit,
): HostComponent => {
  const locate = (componentPath: string): string => {
    const path = posix.resolve(cwd, componentPath)
    const [containerPath, hostPath] =
      pod?.mounts.find(([mountPath]) => `${path}/`.startsWith(`${mountPath}/`)) ?? []
    if (containerPath && hostPath) return posix.resolve(hostPath + path.slice(containerPath.length))
    return inContainer ? `/proc/${pid}/root${path}` : path
  }

  const process = {
    program,
    argv,
    flags: {
      ...(program === 'etcd' ? parseEtcdEnvironment(invocation.environment ?? []) : {}),
      ...parseProcessFlags(argv),
    },
    executable: invocation.executable ?? argv[0] ?? '',
    paths: {},
    ...(unit ? { unit: unit.name } : {}),
    ...(pod ? { manifest: pod.manifest } : {}),
    configs: listConfigPaths(program, argv).map(locate),
  }

  return { process, runs: pid !== undefined, locate }
}

/**
 * Finds the systemd unit of a process. The cgroup alone is not enough: a process that was started
 * by hand is in the unit of the login or of cron.
 */
const findUnit = (
  { pid, program, cgroup }: RunningProcess,
  units: readonly SystemdUnit[],
): SystemdUnit | undefined =>
  units.find(
    ({ name, mainPid }) =>
      cgroup.endsWith(`/${name}`) && (mainPid === pid || name.includes(program)),
  )

/** Pods that are not static belong to applications, except for these. */
const nonStaticComponents: readonly DiscoveredComponent[] = ['kube-proxy', 'kube-vip']

/** The components of a host, running ones first. */
export const findHostComponents = (
  { running, units }: HostFacts,
  manifests: readonly DiscoveredFile[],
): HostComponent[] => {
  const pods = manifests.flatMap(parseStaticPods)
  const runningComponents = running.flatMap((process) => {
    const isPod = process.cgroup.includes('kubepods')
    const pod =
      isPod || process.inContainer
        ? pods.find(({ program }) => program === process.program)
        : undefined
    if (isPod && !pod && !nonStaticComponents.includes(process.program)) return []

    const unit = pod || process.inContainer ? undefined : findUnit(process, units)
    return [{ ...toComponent(process, pod, unit), isFromApi: isPod && !pod }]
  })

  const isNotRunning = (program: DiscoveredComponent): boolean =>
    !runningComponents.some(({ process }) => process.program === program)

  const stoppedServices = discoveredComponents.filter(isNotRunning).flatMap((program) => {
    const unit = units.find(({ name, enabled }) => enabled && name === `${program}.service`)
    return unit ? [toComponent({ program, argv: unit.argv }, undefined, unit)] : []
  })

  return [
    ...runningComponents,
    ...pods.filter(({ program }) => isNotRunning(program)).map((pod) => toComponent(pod, pod)),
    ...stoppedServices,
  ]
}
