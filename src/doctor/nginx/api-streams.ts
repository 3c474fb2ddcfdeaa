// Finds the nginx `stream` (TCP) proxies that serve the Kubernetes API, with their effective
// settings. A route is a `server` block together with the upstream that it forwards to.

import { memoizeWeakly } from '../../base/memoize.js'
import { normaliseListenAddress, splitEndpoint } from '../proxy/endpoint.js'
import { mayBeSeveralServers } from '../proxy/placeholder.js'
import { type BackendClues, selectApiBackends } from '../proxy/recognise-api.js'
import { type ApiProxy, type ProxyListener, toOptionsField } from '../proxy/summary.js'
import {
  type Block,
  type Directive,
  findBlockDirectives,
  findDirectives,
  type NginxConfig,
} from './config.js'
import { parseNginxTime } from './tokens.js'

/** An upstream, or the address in a `proxy_pass`, with the `server` block that uses it. */
export interface StreamRoute {
  stream: Block
  /** Undefined in a fragment that has only the upstream. */
  server: (Directive & { block: Block }) | undefined
  upstream: (Directive & { block: Block }) | undefined
  /**
   * The `server` lines of the upstream that are not `down`, or the `proxy_pass` with an address.
   */
  targets: Directive[]
  /** A setting that is missing here may come from another file. */
  mayInherit: boolean
  summary: ApiProxy
}

/** The directive that applies to a `server` block. */
export const findRouteSetting = (
  { server, stream }: Pick<StreamRoute, 'server' | 'stream'>,
  name: string,
): Directive | undefined =>
  findDirectives(server?.block, name)[0] ?? findDirectives(stream, name)[0]

const listListeners = (server: Block | undefined): ProxyListener[] =>
  findDirectives(server, 'listen')
    .filter(({ values }) => !values[0]?.startsWith('unix:') && !values.includes('udp'))
    .map(({ values: [text = '', ...parameters], at }) => {
      const { address, port } = splitEndpoint(/^\d+$/.test(text) ? `:${text}` : text)
      return {
        address: normaliseListenAddress(address),
        port,
        transparent: false,
        ...toOptionsField(parameters),
        at,
      }
    })

const buildRoute = (
  config: NginxConfig,
  stream: Block,
  server: StreamRoute['server'],
  upstream: StreamRoute['upstream'],
  proxyPass: Directive,
): StreamRoute => {
  const targets = upstream
    ? findDirectives(upstream.block, 'server').filter(({ values }) => !values.includes('down'))
    : [proxyPass]
  const getValue = (name: string): string | undefined =>
    findRouteSetting({ server, stream }, name)?.values[0]
  const tries = Number(getValue('proxy_next_upstream_tries') ?? 0) || targets.length

  const servers = targets.map(({ values: [name = '', ...parameters], at }) => {
    const { address, port } = splitEndpoint(name)
    return {
      name,
      address,
      port,
      backup: parameters.includes('backup'),
      ...toOptionsField(parameters.filter((parameter) => parameter !== 'backup')),
      at,
    }
  })

  // A single entry can stand for several servers, since nginx uses every address of a DNS name.
  const mayBeSeveral =
    servers.length === 1 &&
    (mayBeSeveralServers(servers[0]) || targets[0]?.values.includes('resolve'))

  const summary: ApiProxy = {
    program: 'nginx',
    backend: upstream?.values[0] ?? 'proxy_pass',
    at: (upstream ?? proxyPass).at,
    listeners: listListeners(server?.block),
    servers,
    listsAllServers: !upstream?.block.incomplete && !upstream?.block.repeats && !mayBeSeveral,
    check: undefined,
    connectMs: parseNginxTime(getValue('proxy_connect_timeout') ?? '60s'),
    idleMs: parseNginxTime(getValue('proxy_timeout') ?? '10m'),
    retries: Math.max(0, tries - 1),
    redispatch:
      getValue('proxy_next_upstream') !== 'off' && getValue('proxy_next_upstream_tries') !== '1',
    closesSessions: false,
  }

  return {
    stream,
    server,
    upstream,
    targets,
    mayInherit: config.isFragment || stream.incomplete || (server?.block.incomplete ?? true),
    summary,
  }
}

/** The upstreams that a `proxy_pass` can name, also through a `map`. */
const listPossibleUpstreams = (stream: Block, target: string): string[] => {
  if (!target.startsWith('$')) return [target]

  const maps = findBlockDirectives(stream, 'map').filter(({ values }) => values[1] === target)
  if (maps.length === 0) return [target]

  return maps.flatMap(({ block }) => block.directives.flatMap(({ values }) => values))
}

export const listStreamRoutes = (config: NginxConfig): StreamRoute[] =>
  config.streams.flatMap((stream) => {
    const upstreams = new Map(
      findBlockDirectives(stream, 'upstream').map((upstream) => [
        upstream.values[0]?.toLowerCase(),
        upstream,
      ]),
    )
    const servers = findBlockDirectives(stream, 'server')
    if (servers.length === 0) {
      return [...upstreams.values()].map((upstream) =>
        buildRoute(config, stream, undefined, upstream, upstream),
      )
    }

    return servers.flatMap((server) => {
      const [proxyPass] = findDirectives(server.block, 'proxy_pass')
      if (!proxyPass) return []

      return [...new Set(listPossibleUpstreams(stream, proxyPass.values[0] ?? ''))].flatMap(
        (name) => {
          const upstream = upstreams.get(name.toLowerCase())
          return upstream || (name === proxyPass.values[0] && name.includes(':'))
            ? [buildRoute(config, stream, server, upstream, proxyPass)]
            : []
        },
      )
    })
  })

export const routeTerminatesTls = ({ server }: StreamRoute): boolean =>
  findDirectives(server?.block, 'listen').some(({ values }) => values.includes('ssl'))

export const collectRouteClues = (route: StreamRoute): BackendClues => {
  const { backend, servers, listeners } = route.summary
  const selectsByVariable =
    findDirectives(route.server?.block, 'proxy_pass')[0]?.values[0]?.startsWith('$') &&
    route.upstream

  return {
    names: [backend],
    serverAddresses: servers.map(({ address }) => address),
    serverPorts: servers.map(({ port }) => port),
    listenPorts: selectsByVariable ? [] : listeners.map(({ port }) => port),
    passesThrough: !routeTerminatesTls(route),
  }
}

/** The routes of a configuration that serve the Kubernetes API. */
export const listApiStreamRoutes = memoizeWeakly((config: NginxConfig): StreamRoute[] =>
  selectApiBackends(listStreamRoutes(config), collectRouteClues, config.apiNames),
)
