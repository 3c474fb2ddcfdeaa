// Decides which files to read from a host, by following each component's flags and the references
// in its configuration files. read-files.ts runs the queries, and doctor interprets the contents.

import { isIP } from 'node:net'
import { posix } from 'node:path'
import {
  findKubeconfigServer,
  getPemField,
  parseHostAndPort,
  parseKubeconfigContext,
} from '../client/kubeconfig.js'
import { parseYamlOrUndefined } from '../doctor/live/topology.js'
import { parseCorosync } from '../doctor/pacemaker/corosync.js'
import type { DiscoveredFile } from '../model/discovery.js'
import type { HostComponent } from './components.js'
import type { FileQuery } from './read-files.js'

export interface ComponentFileQuery extends FileQuery {
  /** The component that this file configures, if the file can refer to further files. */
  component?: HostComponent
  /** A script, which is kept only if it is text. */
  isScript?: true
}

const toTextQueries = (...patterns: string[]): ComponentFileQuery[] =>
  patterns.map((pattern) => ({ kind: 'text', pattern }))

/** Where kubeadm and the packages put their files. */
export const standardFileQueries: readonly ComponentFileQuery[] = [
  ...toTextQueries(
    '/etc/kubernetes/*.conf',
    '/var/lib/kubelet/kubeadm-flags.env',
    '/var/lib/kubelet/instance-config.yaml',
    '/etc/cni/net.d/*',
  ),
  ...[
    '/etc/kubernetes/pki/*.crt',
    '/etc/kubernetes/pki/etcd/*.crt',
    '/var/lib/kubelet/pki/kubelet.crt',
  ].map((pattern): ComponentFileQuery => ({ kind: 'certificates', pattern })),
  { kind: 'digest', pattern: '/etc/kubernetes/pki/*' },
  { kind: 'digest', pattern: '/etc/kubernetes/pki/etcd/*' },
]

const textFlags =
  /^(kubeconfig|config|config-file|audit-policy-file)$|-(kubeconfig|config|config-file)$/

const certificateFlags = /(ca|cert)-?file$|-certificate(-authority)?$/
const pathFlags = /(file|dir|path|config|key|-certificate|-authority)$/

/**
 * Converts etcd's configuration file to flags. Its keys are the flag names, except in the TLS
 * sections. With such a file, etcd ignores its command line and environment variables.
 */
export const parseEtcdConfigFlags = (text: string): Record<string, string> => {
  const {
    'client-transport-security': client,
    'peer-transport-security': peer,
    ...topLevel
  } = parseYamlOrUndefined(text) ?? {}

  const peers = Object.entries(peer ?? {}).map(([name, value]) => [`peer-${name}`, value])
  const settings = [...Object.entries(topLevel), ...Object.entries(client ?? {}), ...peers]
  return Object.fromEntries(
    settings
      .filter(([, value]) => value !== null && value !== '')
      .map(([name, value]) => [name, String(value)]),
  )
}

/** The host paths that a component's flags refer to, by flag. */
export const resolveFlagPaths = ({
  process: { flags },
  locate,
}: HostComponent): Record<string, string> =>
  Object.fromEntries(
    Object.entries(flags)
      .filter(
        ([name, value]) =>
          pathFlags.test(name) && /^[^$]+$/.test(value) && !/^(true|false|-)$|:\/\//.test(value),
      )
      .map(([name, value]) => [name, locate(value)]),
  )

export const listComponentQueries = (component: HostComponent): ComponentFileQuery[] => {
  const { program, configs } = component.process
  const flagQueries = Object.entries(resolveFlagPaths(component)).flatMap(
    ([name, pattern]): ComponentFileQuery[] => [
      ...(textFlags.test(name) ? [{ kind: 'text' as const, pattern, component }] : []),
      ...(certificateFlags.test(name) ? [{ kind: 'certificates' as const, pattern }] : []),
      ...(name === 'service-account-key-file' ? [{ kind: 'blocks' as const, pattern }] : []),
      // Do not hash logs and data, which can be large.
      ...(/(key|file|config)$/.test(name) && !/log/.test(name)
        ? [{ kind: 'digest' as const, pattern }]
        : []),
    ],
  )

  // haproxy also accepts a directory.
  const configPaths = configs.flatMap((path) =>
    program === 'haproxy' ? [path, `${path}/*.cfg`] : [path],
  )
  const containerdPaths =
    program === 'containerd'
      ? [
          '/etc/containerd/config.toml',
          '/etc/containerd/conf.d/*.toml',
          '/etc/containerd/certs.d/*/hosts.toml',
        ]
      : []

  const dropInDirectory = component.process.flags['config-dir']
  const dropIns = program === 'kubelet' && dropInDirectory ? [`${dropInDirectory}/*.conf`] : []

  return [
    ...flagQueries,
    ...configPaths.map((pattern): ComponentFileQuery => ({ kind: 'text', pattern, component })),
    ...toTextQueries(...containerdPaths, ...dropIns),
  ]
}

const findCaptures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, capture = '']) => capture)

export const toHostNameQueries = (hosts: readonly (string | undefined)[]): ComponentFileQuery[] =>
  hosts.flatMap((host) => (host && !isIP(host) ? [{ kind: 'name' as const, pattern: host }] : []))

const listKubeconfigReferences = ({ path, text }: DiscoveredFile): ComponentFileQuery[] => {
  const server = findKubeconfigServer(text)
  if (!server) return []

  const file = getPemField(parseKubeconfigContext(text).user, 'client-certificate').path
  return [
    ...toHostNameQueries([server.host]),
    ...(file
      ? [{ kind: 'certificates' as const, pattern: posix.resolve(posix.dirname(path), file) }]
      : []),
  ]
}

/** Queries for the files and host names that a file refers to. */
export const listFileReferences = (
  file: DiscoveredFile,
  component: HostComponent | undefined,
): ComponentFileQuery[] => {
  if (!component) return listKubeconfigReferences(file)

  const { program, configs } = component.process
  if (program === 'pacemaker') return []
  // Only resolve the member names: corosync's key file must never be read.
  if (program === 'corosync') {
    return toHostNameQueries(parseCorosync(file.text).members.map(({ address }) => address))
  }

  const text = file.text.replace(/^\s*[#!].*/gm, '')
  // nginx looks for a relative path beside its main file, keepalived beside the file that names it.
  const directory = posix.dirname(program === 'nginx' ? (configs[0] ?? file.path) : file.path)
  const includes = findCaptures(text, /(?:^|[;{\s])include[a-z]?\s+["']?([^\s"';]+)/g).map(
    (path): ComponentFileQuery => ({
      kind: 'text',
      pattern: path.startsWith('/') ? component.locate(path) : posix.resolve(directory, path),
      component,
    }),
  )

  const servers = toHostNameQueries(
    findCaptures(text, /\bserver\s+(?:\S+\s+)?([a-zA-Z][\w.-]*:\d+)/g).map(
      (match) => parseHostAndPort(match)?.host,
    ),
  )

  if (program === 'haproxy') return servers
  if (program === 'nginx') return [...includes, ...servers]
  if (program === 'keepalived') {
    const scripts = findCaptures(
      text,
      /\b(?:script|misc_path|notify\w*)\s+["']*(?:\S*\/(?:ba)?sh\s+(?=\/))?(\/[^\s"';]+)/g,
    ).map(component.locate)

    return [
      ...includes,
      ...scripts.flatMap((pattern): ComponentFileQuery[] => [
        { kind: 'mode', pattern },
        { kind: 'text', pattern, isScript: true },
      ]),
    ]
  }

  // The configuration files of kube-proxy and the scheduler name their kubeconfigs.
  const kubeconfig = parseYamlOrUndefined(file.text)?.clientConnection?.kubeconfig
  return [
    ...listKubeconfigReferences(file),
    ...(typeof kubeconfig === 'string' && kubeconfig
      ? toTextQueries(component.locate(kubeconfig))
      : []),
  ]
}
