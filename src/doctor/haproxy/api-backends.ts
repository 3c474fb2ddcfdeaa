// Finds the backends of an haproxy configuration that serve the Kubernetes API, and resolves their
// effective listeners, servers, health checks and timeouts for doctor's rules.

import { memoizeWeakly } from '../../base/memoize.js'
import { normaliseListenAddress } from '../proxy/endpoint.js'
import { hasPlaceholder, mayBeSeveralServers } from '../proxy/placeholder.js'
import { type BackendClues, selectApiBackends } from '../proxy/recognise-api.js'
import { type ApiProxy, type ProxyListener, toOptionsField } from '../proxy/summary.js'
import { isSectionCertain } from './check-sections.js'
import {
  findOptionLine,
  findOwnLines,
  findSetting,
  getProxyMode,
  type HaproxyConfig,
  isBackend,
  isFrontend,
  type Line,
  listBackendRoutes,
  type Section,
} from './config.js'
import { getHealthCheck, getSectionTimeoutMs, type HealthCheck } from './health-check.js'
import {
  listBackendServers,
  parseHaproxyEndpoint,
  parseServerOptions,
  type Server,
} from './servers.js'

export interface Backend {
  section: Section
  frontends: Section[]
  /** Excludes disabled servers. */
  servers: Server[]
}

/** A backend that serves the Kubernetes API. */
export interface ApiBackend extends Backend {
  config: HaproxyConfig
  checks: ReadonlyMap<Server, HealthCheck | undefined>
  /** The timeout that closes an idle connection first. */
  idle: Line | undefined
  /** False if a template or a condition can change its settings. Such frontends are left out. */
  isCertain: boolean
  /** The same backend in the proxy-independent form that nginx shares. */
  summary: ApiProxy
}

export const listFrontendListeners = (frontend: Section): ProxyListener[] =>
  findOwnLines(frontend, 'bind').flatMap(({ words, raw, at }) =>
    (words[1] ?? '')
      .split(',')
      .map(parseHaproxyEndpoint)
      .filter(({ address }) => !/^\/|^\w+@/.test(address))
      .map(({ address, port }) => ({
        address: normaliseListenAddress(address),
        port,
        transparent: words.includes('transparent'),
        ...toOptionsField(raw.slice(2)),
        at,
      })),
  )

export const terminatesTls = (frontend: Section): boolean =>
  findOwnLines(frontend, 'bind').some(({ words }) => words.includes('ssl'))

/** Lists the backends that receive connections. In a file without frontends, all of them count. */
export const listUsedBackends = (config: HaproxyConfig): Backend[] => {
  const sections = config.sections.filter(
    (section) => !findSetting(section, 'disabled') || findSetting(section, 'enabled'),
  )
  const frontendsByBackend = new Map<string, Set<Section>>()
  for (const frontend of sections.filter(isFrontend)) {
    for (const [, name = ''] of listBackendRoutes(frontend).map(({ words }) => words)) {
      frontendsByBackend.set(name, (frontendsByBackend.get(name) ?? new Set()).add(frontend))
    }
  }

  const mayUseAll =
    !sections.some(isFrontend) ||
    [...frontendsByBackend.keys()].some((name) => name.includes('%') || hasPlaceholder(name))
  const names = new Set(sections.filter(isBackend).map(({ name }) => name))
  const hasUnknownName = [...frontendsByBackend.keys()].some((name) => !names.has(name))

  return sections
    .filter(isBackend)
    .map((section) => ({
      section,
      frontends: [
        ...new Set([
          ...(isFrontend(section) ? [section] : []),
          ...(frontendsByBackend.get(section.name) ?? []),
        ]),
      ],
      servers: listBackendServers(section).filter(({ options }) => !options.has('disabled')),
    }))
    .filter(({ frontends }) => frontends.length > 0 || mayUseAll || hasUnknownName)
}

/** Collects the names and ports from which `selectApiBackends` guesses what a backend serves. */
export const collectBackendClues = ({ section, frontends, servers }: Backend): BackendClues => {
  const listenPorts = frontends.flatMap(listFrontendListeners).map(({ port }) => port)
  return {
    // The name of a frontend with several backends says nothing about any single backend.
    names: [
      section,
      ...frontends.filter((frontend) => listBackendRoutes(frontend).length === 1),
    ].map(({ name }) => name),
    serverAddresses: servers.map(({ address }) => address),
    // A server without a port gets the port on which the connection arrived.
    serverPorts: servers.map(({ port, portText, address }) =>
      portText === undefined && !hasPlaceholder(address) ? listenPorts[0] : port,
    ),
    listenPorts: frontends.every((frontend) => listBackendRoutes(frontend).length <= 1)
      ? listenPorts
      : [],
    passesThrough: getProxyMode(section) !== 'http' && !frontends.some(terminatesTls),
  }
}

/** Returns the server's own health check, or that of the server that it tracks. */
const resolveCheck = (
  config: HaproxyConfig,
  section: Section,
  server: Server,
): HealthCheck | undefined => {
  const tracked = server.options.get('track')?.value?.split('/')
  if (!tracked) return getHealthCheck(section, server)

  const trackedSection =
    tracked.length > 1
      ? config.sections.find((candidate) => isBackend(candidate) && candidate.name === tracked[0])
      : section
  const trackedServer =
    trackedSection && listBackendServers(trackedSection).find(({ name }) => name === tracked.at(-1))

  return trackedServer && getHealthCheck(trackedSection, trackedServer)
}

/** In mode tcp, `timeout tunnel` overrides the client and server timeouts. */
const findIdleTimeout = ({
  section,
  frontends,
}: Backend): { ms: number; line: Line | undefined } => {
  const getTimeout = (owner: Section, name: string) => ({
    ms: getSectionTimeoutMs(owner, name),
    line: findSetting(owner, 'timeout', name),
  })

  if (
    getTimeout(section, 'tunnel').ms !== Number.POSITIVE_INFINITY &&
    getProxyMode(section) === 'tcp'
  ) {
    return getTimeout(section, 'tunnel')
  }

  return [
    ...frontends.map((frontend) => getTimeout(frontend, 'client')),
    getTimeout(section, 'server'),
  ].reduce((shortest, timeout) =>
    timeout.ms < shortest.ms || Number.isNaN(shortest.ms) ? timeout : shortest,
  )
}

const findMonitorEndpoint = (config: HaproxyConfig): ApiProxy['monitor'] => {
  const candidates = config.sections.filter(
    (section) =>
      isFrontend(section) &&
      getProxyMode(section) === 'http' &&
      !findSetting(section, 'monitor', 'fail'),
  )

  for (const frontend of candidates) {
    const path = findSetting(frontend, 'monitor-uri')?.words[1]
    const listener = listFrontendListeners(frontend)[0]
    if (path && listener?.address && listener.port) {
      return { address: listener.address, port: listener.port, path }
    }
  }

  return undefined
}

/** The raw options of a `server` line, without those that are specific to that server. */
const listSharedOptions = (line: Line): string[] =>
  parseServerOptions(line)
    .filter(({ name }) => !/^(backup|id|cookie|addr|track)$/.test(name))
    .flatMap(({ index, value }) => line.raw.slice(index, index + (value === undefined ? 1 : 2)))

const summarise = (
  config: HaproxyConfig,
  backend: Backend,
  checks: ApiBackend['checks'],
): ApiProxy => {
  const { section, frontends, servers } = backend
  const global = { lines: config.global }
  const statsSocket = findOwnLines(global, 'stats', 'socket')
    .map(({ words }) => words[2]?.replace(/^unix@/, ''))
    .find((path) => path?.startsWith('/'))
  const monitor = findMonitorEndpoint(config)
  const check = [...checks.values()].find((candidate) => candidate !== undefined)

  const retries = Number.parseInt(findSetting(section, 'retries')?.words[1] ?? '3', 10)
  const redispatch = findOptionLine(section, 'redispatch')
  return {
    program: 'haproxy',
    backend: section.name,
    at: section.at,
    listeners: frontends.flatMap(listFrontendListeners),
    servers: servers.map(({ name, address, port, options, line }) => ({
      name,
      address,
      port,
      backup: options.has('backup'),
      ...toOptionsField(listSharedOptions(line)),
      at: line.at,
    })),
    listsAllServers:
      !section.repeats &&
      !servers.some(
        ({ line, options }) => line.words[0] === 'server-template' || options.has('resolvers'),
      ) &&
      !(servers.length === 1 && mayBeSeveralServers(servers[0])),
    check: check && {
      kind: check.kind,
      ...(check.path !== undefined && { path: check.path }),
      intervalMs: check.intervalMs,
      fastIntervalMs: check.fastIntervalMs,
      downIntervalMs: check.downIntervalMs,
      timeoutMs: check.timeoutMs,
      fall: check.fall,
      rise: check.rise,
    },
    connectMs: getSectionTimeoutMs(section, 'connect'),
    idleMs: findIdleTimeout(backend).ms,
    retries,
    redispatch: redispatch !== undefined && redispatch.words[2] !== '0' && retries !== 0,
    closesSessions:
      findOwnLines(global, 'lua-load').some(({ words }) =>
        words[1]?.includes('shutdown-sessions'),
      ) ||
      servers.every(
        ({ options }) =>
          options.has('backup') || options.get('on-marked-down')?.value === 'shutdown-sessions',
      ),
    ...(statsSocket && { statsSocket }),
    ...(monitor && { monitor }),
  }
}

const toApiBackend = (config: HaproxyConfig, candidate: Backend): ApiBackend => {
  const { section, servers } = candidate
  const frontends = candidate.frontends.filter(
    (frontend) => frontend === section || isSectionCertain(frontend),
  )
  const backend = { ...candidate, frontends }
  const checks = new Map(servers.map((server) => [server, resolveCheck(config, section, server)]))

  return {
    ...backend,
    config,
    checks,
    idle: findIdleTimeout(backend).line,
    isCertain: isSectionCertain(section),
    summary: summarise(config, backend, checks),
  }
}

/** The backends of a configuration that serve the Kubernetes API. */
export const listApiBackends = memoizeWeakly((config: HaproxyConfig): ApiBackend[] =>
  selectApiBackends(listUsedBackends(config), collectBackendClues, config.apiNames).map(
    (candidate) => toApiBackend(config, candidate),
  ),
)
