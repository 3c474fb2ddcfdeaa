/** Joins the processes of a host with the services and static pods that start them. */

import { posix } from 'node:path'
import { yamlIn } from '../doctor/live/topology.js'
import {
  type DiscoveredFile,
  type DiscoveredProcess,
  type DiscoveredProgram,
  discoveredPrograms,
} from '../model/survey.js'
import type { HostFacts, Running, Unit } from './host-facts.js'

/** A program, and where a path that it sees is on the host. */
export interface Found {
  process: DiscoveredProcess
  runs: boolean
  /** It runs in a pod that is not static. */
  isFromApi?: boolean
  locate: (path: string) => string
}

/** Of a flag that is given twice, the last value counts. */
export const flagsIn = (argv: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    argv.flatMap((word, i) => {
      const [, name, value] = /^--?([a-zA-Z][^=]*)(?:=(.*))?$/s.exec(word) ?? []
      const next = argv[i + 1]
      return name === undefined
        ? []
        : [[name, value ?? (next === undefined || next.startsWith('-') ? 'true' : next)]]
    }),
  )

const etcdVariables = (environment: readonly string[]): Record<string, string> =>
  flagsIn(
    environment.map((one) =>
      one.replace(
        /^ETCD_([^=]*)/,
        (_, name: string) => `--${name.toLowerCase().replaceAll('_', '-')}`,
      ),
    ),
  )

const configs: Partial<Record<DiscoveredProgram, { flags: string[]; usual: string[] }>> = {
  haproxy: {
    flags: ['-f'],
    usual: ['/etc/haproxy/haproxy.cfg', '/usr/local/etc/haproxy/haproxy.cfg'],
  },
  nginx: { flags: ['-c'], usual: ['/etc/nginx/nginx.conf', '/usr/local/nginx/conf/nginx.conf'] },
  keepalived: {
    flags: ['-f', '--use-file'],
    usual: ['/etc/keepalived/keepalived.conf', '/usr/local/etc/keepalived/keepalived.conf'],
  },
  corosync: { flags: ['-c'], usual: ['/etc/corosync/corosync.conf'] },
  pacemaker: { flags: [], usual: ['/var/lib/pacemaker/cib/cib.xml'] },
}

/** Also paths that may not exist. */
const configsOf = (program: DiscoveredProgram, argv: readonly string[]): string[] => {
  const { flags = [], usual = [] } = configs[program] ?? {}
  const words = argv.flatMap((word) => (word.startsWith('--') ? word.split('=') : [word]))
  const named = words.filter((word, i) => flags.includes(words[i - 1] ?? '') && !word.includes('$'))
  return named.length > 0 ? named : usual
}

interface StaticPod {
  program: DiscoveredProgram
  manifest: string
  argv: string[]
  /** The path in the container and that on the host, longest first. */
  mounts: [string, string][]
}

type Named = { name?: string; mountPath?: string; subPath?: string; hostPath?: { path?: string } }

const listOf = <T>(value: unknown): T[] =>
  Array.isArray(value) ? value.filter((one) => one !== null) : []

const staticPodsIn = ({ path, text }: DiscoveredFile): StaticPod[] => {
  const spec = yamlIn(text)?.spec
  return listOf<Record<string, unknown>>(spec?.containers).flatMap(
    ({ command, args, image, volumeMounts }) => {
      const argv = [...listOf(command), ...listOf(args)].map(String)
      const names = [argv[0] ?? '', String(image)].map((one) =>
        posix.basename(one).replace(/[:@].*/, ''),
      )
      const program = discoveredPrograms.find((candidate) => names.includes(candidate))

      const mounts = listOf<Named>(volumeMounts).flatMap(
        ({ name, mountPath, subPath = '' }): [string, string][] => {
          const onHost = listOf<Named>(spec.volumes).find((one) => one.name === name)?.hostPath
            ?.path
          return onHost && mountPath
            ? [[posix.resolve('/', String(mountPath)), posix.join(String(onHost), String(subPath))]]
            : []
        },
      )

      return program
        ? [
            {
              program,
              manifest: path,
              argv,
              mounts: mounts.sort(([a], [b]) => b.length - a.length),
            },
          ]
        : []
    },
  )
}

interface Start
  extends Partial<Pick<Running, 'pid' | 'inContainer' | 'cwd' | 'executable' | 'environment'>> {
  program: DiscoveredProgram
  argv: string[]
}

const foundOf = (
  { program, argv, pid, inContainer, cwd = '/', ...start }: Start,
  pod?: StaticPod,
  unit?: Unit,
): Found => {
  const locate = (given: string): string => {
    const path = posix.resolve(cwd, given)
    const [inside, onHost] = pod?.mounts.find(([one]) => `${path}/`.startsWith(`${one}/`)) ?? []
    if (inside && onHost) return posix.resolve(onHost + path.slice(inside.length))
    return inContainer ? `/proc/${pid}/root${path}` : path
  }

  const process = {
    program,
    argv,
    flags: {
      ...(program === 'etcd' ? etcdVariables(start.environment ?? []) : {}),
      ...flagsIn(argv),
    },
    executable: start.executable ?? argv[0] ?? '',
    paths: {},
    ...(unit ? { unit: unit.name } : {}),
    ...(pod ? { manifest: pod.manifest } : {}),
    configs: configsOf(program, argv).map(locate),
  }

  return { process, runs: pid !== undefined, locate }
}

/**
 * A program that somebody started by hand is in the service of the login or of cron. That service
 * is not its own.
 */
const unitOf = ({ pid, program, cgroup }: Running, units: readonly Unit[]): Unit | undefined =>
  units.find(
    ({ name, mainPid }) =>
      cgroup.endsWith(`/${name}`) && (mainPid === pid || name.includes(program)),
  )

/** Pods that are not static belong to applications, except for these. */
const inAnyPod: readonly DiscoveredProgram[] = ['kube-proxy', 'kube-vip']

/** The programs of a host, running ones first. */
export const findPrograms = (
  { running, units }: HostFacts,
  manifests: readonly DiscoveredFile[],
): Found[] => {
  const pods = manifests.flatMap(staticPodsIn)
  const started = running.flatMap((one) => {
    const isPod = one.cgroup.includes('kubepods')
    const pod =
      isPod || one.inContainer ? pods.find(({ program }) => program === one.program) : undefined
    if (isPod && !pod && !inAnyPod.includes(one.program)) return []

    return [
      {
        ...foundOf(one, pod, pod || one.inContainer ? undefined : unitOf(one, units)),
        isFromApi: isPod && !pod,
      },
    ]
  })

  const isMissing = (program: DiscoveredProgram): boolean =>
    !started.some(({ process }) => process.program === program)

  const services = discoveredPrograms.filter(isMissing).flatMap((program) => {
    const unit = units.find(({ name, enabled }) => enabled && name === `${program}.service`)
    return unit ? [foundOf({ program, argv: unit.argv }, undefined, unit)] : []
  })

  return [
    ...started,
    ...pods.filter(({ program }) => isMissing(program)).map((pod) => foundOf(pod, pod)),
    ...services,
  ]
}
