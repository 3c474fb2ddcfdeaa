import { firstConfirm, type Located } from '../../correction.js'
import { isLoopback } from '../../formats/url.js'
import type { Rule } from '../../program.js'
import { insecurePort } from '../../proxy/insecure-port.js'
import { servingInsecurePort } from '../../proxy/recognise-api.js'
import { confirmNames } from '../../proxy/rule.js'
import { idleRules, longestWatchMs, seconds } from '../../proxy/timeouts.js'
import { backendsOf, cluesOf, endsTls, listenersOf } from '../api-backends.js'
import { modeOf, ownLines, routesOf, type Section, setting } from '../config.js'
import { timeoutMs } from '../health-check.js'
import { haproxyReader } from '../parse.js'
import { backendRule, withoutOptions, withSetting } from './backend-rule.js'

/** Suggests no change for a timeout that is long enough, unlimited, or set by a variable. */
const raiseTimeout = (findingLine: Located, section: Section, name: string): string[] =>
  timeoutMs(section, name) < longestWatchMs
    ? withSetting(findingLine, section, `timeout ${name}`, '1h')
    : []

const idleTimeoutRules = idleRules.map((rule) =>
  backendRule(rule, ({ section, frontends, summary, idle: line }) => {
    const verdict = rule.evaluate(summary.idleMs)
    if (!line || !verdict) return undefined

    return {
      at: line.at,
      message: `timeout ${line.words[1]} closes a connection to the API that is idle for ${seconds(summary.idleMs)}.`,
      ...verdict,
      correction:
        line.words[1] === 'tunnel'
          ? raiseTimeout(line, section, 'tunnel')
          : [
              ...frontends.flatMap((frontend) => raiseTimeout(line, frontend, 'client')),
              ...raiseTimeout(line, section, 'server'),
            ],
    }
  }),
)

const httpMode = backendRule(
  {
    id: 'http-mode',
    title: 'haproxy does not pass TLS through to the API server',
    explanation:
      'kubelets and administrators prove their identity with client certificates, which only work if TLS terminates at the API server. Use ' +
      '`mode tcp` and no `ssl` on `bind` and `server`. A proxy that terminates TLS on purpose can serve only clients with tokens.',
  },
  ({ section, frontends, servers }) => {
    const tlsServer = servers.find(({ options }) => options.has('ssl'))
    const httpSections = [section, ...frontends].filter((proxy) => modeOf(proxy) === 'http')
    const tlsFrontend = frontends.find(endsTls)
    const findingLine =
      (tlsFrontend && ownLines(tlsFrontend, 'bind')[0]) ??
      (httpSections[0] && setting(httpSections[0], 'mode')) ??
      tlsServer?.line

    // A frontend in mode http with a backend in mode tcp does not start.
    if (!findingLine || (httpSections.length > 0 && modeOf(section) === 'tcp')) return undefined

    const requestsSucceed =
      tlsServer !== undefined && (tlsFrontend !== undefined || modeOf(section) === 'http')
    return {
      at: findingLine.at,
      message: `The TLS connections of clients do not reach the servers of ${section.name} unchanged.`,
      consequence: requestsSucceed
        ? 'Client certificates do not reach the API server, so kubelets and kubeadm cannot use this address.'
        : 'One side speaks TLS and the other does not, so no request reaches the API server.',
      harm: requestsSucceed ? undefined : 'cuts-normal-use',
      correction: [
        ...(requestsSucceed || tlsFrontend ? [confirmNames] : []),
        ...(frontends.some((frontend) => routesOf(frontend).length > 1)
          ? ['# Give the API a frontend of its own, because the other backends need HTTP.']
          : []),
        ...[...new Set(httpSections)].flatMap((proxy) =>
          withSetting(findingLine, proxy, 'mode', 'tcp'),
        ),
        ...(tlsFrontend ? ['# Remove ssl and crt from bind.'] : []),
        ...(tlsServer ? ['# Replace ssl with check-ssl on the servers.'] : []),
      ],
    }
  },
)

const proxyProtocol = backendRule(
  {
    id: 'proxy-protocol',
    title: 'haproxy sends the PROXY protocol to the API server',
    explanation:
      'The API server does not support the PROXY protocol. It takes the header for a broken TLS handshake.',
  },
  ({ servers }) => {
    const proxyOptions = servers
      .flatMap(({ options }) => [...options.values()])
      .filter(({ name }) => name.startsWith('send-proxy'))
    const [option] = proxyOptions
    if (!option) return undefined

    const lines = [...new Set(proxyOptions.map(({ line }) => line))]
    const names = proxyOptions.map(({ name }) => name)

    return {
      at: option.line.at,
      message: `${option.name} sends a header that the API server does not understand.`,
      consequence: 'Unless the server is another proxy, every TLS handshake fails.',
      correction: [
        firstConfirm(
          'curl -k https://SERVER:6443/livez',
          'gets a response',
          'the server is a proxy that needs the header',
        ),
        ...withoutOptions(option.line, { lines }, names),
      ],
    }
  },
)

const insecurePortRule: Rule = {
  ...insecurePort.rule,
  id: 'haproxy/insecure-port',
  *check(site) {
    for (const { file, config } of site.read(haproxyReader)) {
      for (const backend of servingInsecurePort(backendsOf(config), cluesOf)) {
        const { section, frontends } = backend
        if (frontends.flatMap(listenersOf).every(({ address }) => address && isLoopback(address))) {
          continue
        }

        const names = [...new Set([...frontends, section])].map(
          ({ kind, name }) => `${kind} ${name}`,
        )

        yield {
          host: file.host,
          at: section.at,
          ...insecurePort.mistake(section.name),
          correction: [insecurePort.confirmUnused, `# Remove ${names.join(' and ')}.`],
        }
      }
    }
  },
}

export const trafficRules = [...idleTimeoutRules, httpMode, proxyProtocol, insecurePortRule]
