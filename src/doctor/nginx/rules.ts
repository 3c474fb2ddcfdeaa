// Doctor rules for nginx as the load balancer of the Kubernetes API. A route is a stream `server`
// block together with the upstream that it forwards to.

import { connectWaitMs } from '../../config/outage/api-server.js'
import type { Rule, Site, SourceFile } from '../analyzer.js'
import { confirmNotInherited, createEdits, type Located } from '../correction.js'
import { formatOutageSpan, type Mistake } from '../finding.js'
import { isLoopback } from '../formats/url.js'
import { insecurePort } from '../proxy/insecure-port.js'
import { selectInsecurePortBackends } from '../proxy/recognise-api.js'
import { confirmCertificateNames, defineRuleForEach, toConfigErrorMistake } from '../proxy/rule.js'
import { hasSeveralServers } from '../proxy/summary.js'
import { formatProxyTimeout, idleRules, longConnectMs } from '../proxy/timeouts.js'
import {
  collectRouteClues,
  findRouteSetting,
  listApiStreamRoutes,
  listStreamRoutes,
  routeTerminatesTls,
  type StreamRoute,
} from './api-streams.js'
import { findBlockDirectives, findDirectives, flattenDirectives } from './config.js'
import { nginxReader } from './parse.js'

type RouteWithServer = StreamRoute & { server: NonNullable<StreamRoute['server']> }

const listRoutesWithServer = (site: Site): { file: SourceFile; route: RouteWithServer }[] =>
  site
    .read(nginxReader)
    .flatMap(({ file, config }) =>
      listApiStreamRoutes(config).flatMap((route) =>
        route.server ? [{ file, route: { ...route, server: route.server } }] : [],
      ),
    )

/** Defines a rule that checks each `server` block for the API separately. */
const defineServerRule = (
  rule: Omit<Rule, 'check'>,
  check: (route: RouteWithServer) => Mistake | undefined,
): Rule => defineRuleForEach('nginx', rule, listRoutesWithServer, ({ route }) => check(route))

/** Sets a directive in the `server` block, so that other servers keep their value. */
const suggestSetting = (
  findingLine: Located,
  { server }: RouteWithServer,
  name: string,
  value: string,
): string[] => {
  const [existingDirective] = findDirectives(server.block, name)
  const line = `${name} ${value};`
  const anchor = existingDirective ?? findDirectives(server.block, 'proxy_pass')[0] ?? server
  const sharesLine = [server, ...server.block.directives].some(
    (directive) => directive !== anchor && directive.at.line === anchor.at.line,
  )
  if (sharesLine) return [`# In the block server of line ${server.at.line}, set:`, line]

  return existingDirective
    ? createEdits(findingLine).replace(existingDirective, line)
    : createEdits(findingLine).addAfter(anchor, line)
}

const suggestTimeout = (
  findingLine: Located,
  route: RouteWithServer,
  name: string,
  value: string,
): string[] => {
  const edits = suggestSetting(findingLine, route, name, value)
  const mayOverride = route.mayInherit && !findRouteSetting(route, name)
  return mayOverride ? [confirmNotInherited(`nginx -T | grep ${name}`), ...edits] : edits
}

/** Also true for a single remote server, because another rule tells the user to add more. */
const needsFailover = (route: StreamRoute): boolean =>
  hasSeveralServers(route) || !isLoopback(route.summary.servers[0]?.address ?? '')

const describeInheritance = ({ mayInherit }: StreamRoute): string =>
  mayInherit ? ', unless another file sets it' : ''

const broken: Rule = {
  id: 'nginx/broken',
  title: 'nginx refuses the file',
  explanation:
    'The rule checks braces, semicolons and quotes in the whole file, and the directives for proxies in `stream`. `nginx -t` on the ' +
    'balancer checks the rest.',
  check: (site) =>
    site
      .read(nginxReader)
      .flatMap(({ file, config }) =>
        config.refusals.map((refusal) => toConfigErrorMistake('nginx', file, refusal)),
      ),
}

const idleTimeoutRules = idleRules.map((rule) =>
  defineServerRule(rule, (route) => {
    const verdict = rule.evaluate(route.summary.idleMs)
    if (!verdict) return undefined

    const line = findRouteSetting(route, 'proxy_timeout')
    const findingLine = line ?? route.server
    return {
      at: findingLine.at,
      message: line
        ? `proxy_timeout closes a connection to the API that is idle for ${formatProxyTimeout(route.summary.idleMs)}.`
        : `The idle timeout, proxy_timeout, has its default of 10 minutes${describeInheritance(route)}.`,
      ...verdict,
      correction: suggestTimeout(findingLine, route, 'proxy_timeout', '1h'),
    }
  }),
)

const connectTimeout = defineServerRule(
  {
    id: 'connect-timeout',
    title: 'nginx waits long for a connection to an API server',
    explanation:
      'nginx learns of a machine without power only when the connection of a client times out, and it tries the machine again after each ' +
      '`fail_timeout`. The rule reports 30 s or more; the default is 60 s. In one network, a second is enough.',
  },
  (route) => {
    const { connectMs } = route.summary
    if (!(connectMs >= longConnectMs) || !needsFailover(route)) return undefined

    const line = findRouteSetting(route, 'proxy_connect_timeout')
    const findingLine = line ?? route.server
    const wait = connectWaitMs(connectMs, 1)
    return {
      at: findingLine.at,
      message: line
        ? `proxy_connect_timeout is ${formatProxyTimeout(connectMs)}.`
        : `proxy_connect_timeout has its default of 60 s${describeInheritance(route)}.`,
      consequence: `If a control plane loses power, each connection that is sent there hangs for ${formatOutageSpan(wait)}.`,
      outages:
        (!line && route.mayInherit) || !hasSeveralServers(route)
          ? []
          : [{ fault: 'control-plane-power', span: wait }],
      correction: suggestTimeout(findingLine, route, 'proxy_connect_timeout', '1s'),
    }
  },
)

const noRedispatch = defineServerRule(
  {
    id: 'no-redispatch',
    title: 'nginx does not try another API server',
    explanation:
      'By default, nginx repeats a failed connection attempt with the next server. This file switches that off.',
  },
  (route) => {
    const nextUpstream = findRouteSetting(route, 'proxy_next_upstream')
    const line =
      nextUpstream?.values[0] === 'off'
        ? nextUpstream
        : findRouteSetting(route, 'proxy_next_upstream_tries')
    if (route.summary.redispatch || !line || !needsFailover(route)) return undefined

    return {
      at: line.at,
      message: `${line.name} ${line.values[0]} keeps nginx from trying another server.`,
      consequence:
        'While an API server is down, some connections fail each time that nginx tries it again.',
      correction: suggestSetting(line, route, line.name, line === nextUpstream ? 'on' : '0'),
    }
  },
)

const httpMode: Rule = {
  id: 'nginx/http-mode',
  title: 'nginx does not pass TLS through to the API server',
  explanation:
    'kubelets and administrators prove their identity with client certificates, which only work if TLS terminates at the API server. Use a ' +
    '`stream` block without `ssl`. A proxy that terminates TLS on purpose can serve only clients with tokens.',
  check: (site) =>
    site.read(nginxReader).flatMap(({ file, config }) => {
      const directives = flattenDirectives(config.root)
      const upstreams = directives.filter(
        ({ name, values, block }) =>
          name === 'upstream' &&
          /kube|k8s|k3s|master|api.?server/i.test(values[0] ?? '') &&
          /:6443$/.test(findDirectives(block, 'server')[0]?.values[0] ?? ''),
      )

      const urls = new Set(
        upstreams.flatMap(({ values }) => [`https://${values[0]}`, `http://${values[0]}`]),
      )
      const httpProxyPasses = directives
        .flatMap(({ block }) => findBlockDirectives(block, 'location'))
        .flatMap(({ block }) => findDirectives(block, 'proxy_pass'))

      const lines = [
        ...httpProxyPasses
          .filter(({ values }) => urls.has(values[0]?.replace(/\/$/, '') ?? ''))
          .slice(0, 1),
        ...listApiStreamRoutes(config).flatMap((route) =>
          routeTerminatesTls(route)
            ? findDirectives(route.server?.block, 'listen').slice(0, 1)
            : [],
        ),
      ]

      return lines.map(({ at }) => ({
        host: file.host,
        at,
        message: 'nginx terminates the TLS connections of API clients.',
        consequence:
          'Client certificates do not reach the API server, so kubelets and kubeadm cannot use this address.',
        correction: [
          confirmCertificateNames,
          '# Use this, with the upstream, in a block stream:',
          'server {',
          '  listen PORT;',
          '  proxy_pass UPSTREAM;',
          '}',
        ],
      }))
    }),
}

const insecurePortRule: Rule = {
  ...insecurePort.rule,
  id: 'nginx/insecure-port',
  check: (site) =>
    site.read(nginxReader).flatMap(({ file, config }) =>
      selectInsecurePortBackends(listStreamRoutes(config), collectRouteClues)
        .filter(({ summary }) =>
          summary.listeners.some(({ address }) => !address || !isLoopback(address)),
        )
        .map(({ summary: { at, backend } }) => ({
          host: file.host,
          at,
          ...insecurePort.mistake(backend),
          correction: [
            insecurePort.confirmUnused,
            `# Remove the upstream ${backend} and the server that uses it.`,
          ],
        })),
    ),
}

export const nginxRules = [
  broken,
  ...idleTimeoutRules,
  connectTimeout,
  noRedispatch,
  httpMode,
  insecurePortRule,
]
