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

/** Leaves a timeout alone that is long enough, unlimited, or hidden by a variable. */
const raiseTimeout = (home: Located, section: Section, name: string): string[] =>
  timeoutMs(section, name) < longestWatchMs
    ? withSetting(home, section, `timeout ${name}`, '1h')
    : []

const idle = idleRules.map((rule) =>
  backendRule(rule, ({ section, frontends, summary, idle: line }) => {
    const verdict = rule.judge(summary.idleMs)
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
      'kubelets and administrators prove their identity with client certificates, which only work if TLS ends at the API server. Use ' +
      '`mode tcp` and no `ssl` on `bind` and `server`. A proxy that ends TLS on purpose can serve only clients with tokens.',
  },
  ({ section, frontends, servers }) => {
    const encrypts = servers.find(({ options }) => options.has('ssl'))
    const inHttp = [section, ...frontends].filter((one) => modeOf(one) === 'http')
    const ending = frontends.find(endsTls)
    const home =
      (ending && ownLines(ending, 'bind')[0]) ??
      (inHttp[0] && setting(inHttp[0], 'mode')) ??
      encrypts?.line

    // A frontend in mode http with a backend in mode tcp does not start.
    if (!home || (inHttp.length > 0 && modeOf(section) === 'tcp')) return undefined

    const works = encrypts !== undefined && (ending !== undefined || modeOf(section) === 'http')
    return {
      at: home.at,
      message: `The TLS connections of clients do not reach the servers of ${section.name} unchanged.`,
      consequence: works
        ? 'Client certificates do not reach the API server, so kubelets and kubeadm cannot use this address.'
        : 'One side speaks TLS and the other does not, so no request reaches the API server.',
      harm: works ? undefined : 'cuts-normal-use',
      correction: [
        ...(works || ending ? [confirmNames] : []),
        ...(frontends.some((frontend) => routesOf(frontend).length > 1)
          ? ['# Give the API a frontend of its own, because the other backends need HTTP.']
          : []),
        ...[...new Set(inHttp)].flatMap((one) => withSetting(home, one, 'mode', 'tcp')),
        ...(ending ? ['# Remove ssl and crt from bind.'] : []),
        ...(encrypts ? ['# Replace ssl with check-ssl on the servers.'] : []),
      ],
    }
  },
)

const proxyProtocol = backendRule(
  {
    id: 'proxy-protocol',
    title: 'haproxy sends the PROXY protocol to the API server',
    explanation:
      'The API server does not know the PROXY protocol. It takes the header for a broken TLS handshake.',
  },
  ({ servers }) => {
    const all = servers
      .flatMap(({ options }) => [...options.values()])
      .filter(({ name }) => name.startsWith('send-proxy'))
    const [option] = all
    if (!option) return undefined

    const [sending, names] = [
      [...new Set(all.map(({ line }) => line))],
      all.map(({ name }) => name),
    ]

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
        ...withoutOptions(option.line, { lines: sending }, names),
      ],
    }
  },
)

const insecure: Rule = {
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

export const trafficRules = [...idle, httpMode, proxyProtocol, insecure]
