import { listenAddress, splitEndpoint } from '../proxy/endpoint.js'
import { hasPlaceholder } from '../proxy/placeholder.js'
import { type Clues, servingApi } from '../proxy/recognise-api.js'
import { type ApiProxy, optionsOf, type ProxyListener } from '../proxy/summary.js'
import { type Block, blocksNamed, type Directive, type NginxConfig, named } from './config.js'
import { timeMs } from './tokens.js'

/** An upstream, or the address in a `proxy_pass`, with the `server` block that uses it. */
export interface Route {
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
export const settingOf = (
  { server, stream }: Pick<Route, 'server' | 'stream'>,
  name: string,
): Directive | undefined => named(server?.block, name)[0] ?? named(stream, name)[0]

const listListeners = (server: Block | undefined): ProxyListener[] =>
  named(server, 'listen')
    .filter(({ values }) => !values[0]?.startsWith('unix:') && !values.includes('udp'))
    .map(({ values: [text = '', ...parameters], at }) => {
      const { address, port } = splitEndpoint(/^\d+$/.test(text) ? `:${text}` : text)
      return {
        address: listenAddress(address),
        port,
        transparent: false,
        ...optionsOf(parameters),
        at,
      }
    })

const buildRoute = (
  config: NginxConfig,
  stream: Block,
  server: Route['server'],
  upstream: Route['upstream'],
  proxyPass: Directive,
): Route => {
  const targets = upstream
    ? named(upstream.block, 'server').filter(({ values }) => !values.includes('down'))
    : [proxyPass]
  const getValue = (name: string): string | undefined =>
    settingOf({ server, stream }, name)?.values[0]
  const tries = Number(getValue('proxy_next_upstream_tries') ?? 0) || targets.length

  const servers = targets.map(({ values: [name = '', ...parameters], at }) => {
    const { address, port } = splitEndpoint(name)
    return {
      name,
      address,
      port,
      backup: parameters.includes('backup'),
      ...optionsOf(parameters.filter((parameter) => parameter !== 'backup')),
      at,
    }
  })

  // nginx uses every address of a name.
  const mayBeSeveral =
    servers.length === 1 &&
    (hasPlaceholder(servers[0]?.address ?? '') || targets[0]?.values.includes('resolve'))

  const summary: ApiProxy = {
    program: 'nginx',
    backend: upstream?.values[0] ?? 'proxy_pass',
    at: (upstream ?? proxyPass).at,
    listeners: listListeners(server?.block),
    servers,
    listsAllServers: !upstream?.block.incomplete && !upstream?.block.repeats && !mayBeSeveral,
    check: undefined,
    connectMs: timeMs(getValue('proxy_connect_timeout') ?? '60s'),
    idleMs: timeMs(getValue('proxy_timeout') ?? '10m'),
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

  const maps = blocksNamed(stream, 'map').filter(({ values }) => values[1] === target)
  if (maps.length === 0) return [target]

  return maps.flatMap(({ block }) => block.directives.flatMap(({ values }) => values))
}

export const routesOf = (config: NginxConfig): Route[] =>
  config.streams.flatMap((stream) => {
    const upstreams = new Map(
      blocksNamed(stream, 'upstream').map((upstream) => [
        upstream.values[0]?.toLowerCase(),
        upstream,
      ]),
    )
    const servers = blocksNamed(stream, 'server')
    if (servers.length === 0) {
      return [...upstreams.values()].map((upstream) =>
        buildRoute(config, stream, undefined, upstream, upstream),
      )
    }

    return servers.flatMap((server) => {
      const [proxyPass] = named(server.block, 'proxy_pass')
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

export const endsTls = ({ server }: Route): boolean =>
  named(server?.block, 'listen').some(({ values }) => values.includes('ssl'))

export const cluesOf = (route: Route): Clues => {
  const { backend, servers, listeners } = route.summary
  const selectsByVariable =
    named(route.server?.block, 'proxy_pass')[0]?.values[0]?.startsWith('$') && route.upstream

  return {
    names: [backend],
    serverAddresses: servers.map(({ address }) => address),
    serverPorts: servers.map(({ port }) => port),
    listenPorts: selectsByVariable ? [] : listeners.map(({ port }) => port),
    passesThrough: !endsTls(route),
  }
}

const cache = new WeakMap<NginxConfig, Route[]>()

/** The routes of a configuration that serve the Kubernetes API. */
export const apiRoutesOf = (config: NginxConfig): Route[] => {
  const routes = cache.get(config) ?? servingApi(routesOf(config), cluesOf, config.apiNames)
  cache.set(config, routes)
  return routes
}
