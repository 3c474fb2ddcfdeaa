// Doctor rules for how haproxy forwards API connections: idle timeouts, TLS passthrough, the PROXY
// protocol and the legacy insecure port.

import type { Rule } from '../../analyzer.js'
import { confirmFirst, type Located } from '../../correction.js'
import { isLoopback } from '../../formats/url.js'
import { insecurePort } from '../../proxy/insecure-port.js'
import { selectInsecurePortBackends } from '../../proxy/recognise-api.js'
import { confirmCertificateNames } from '../../proxy/rule.js'
import { formatProxyTimeout, idleRules, longestWatchMs } from '../../proxy/timeouts.js'
import {
  collectBackendClues,
  listFrontendListeners,
  listUsedBackends,
  terminatesTls,
} from '../api-backends.js'
import {
  findOwnLines,
  findSetting,
  getProxyMode,
  listBackendRoutes,
  type Section,
} from '../config.js'
import { getSectionTimeoutMs } from '../health-check.js'
import { haproxyReader } from '../parse.js'
import { defineBackendRule, suggestRemovingOptions, suggestSetting } from './backend-rule.js'

/** Suggests no change for a timeout that is long enough, unlimited, or set by a variable. */
const raiseTimeout = (findingLine: Located, section: Section, name: string): string[] =>
  getSectionTimeoutMs(section, name) < longestWatchMs
    ? suggestSetting(findingLine, section, `timeout ${name}`, '1h')
    : []

const idleTimeoutRules = idleRules.map((rule) =>
  defineBackendRule(rule, ({ section, frontends, summary, idle: line }) => {
    const verdict = rule.evaluate(summary.idleMs)
    if (!line || !verdict) return undefined

    return {
      at: line.at,
      message: `timeout ${line.words[1]} closes a connection to the API that is idle for ${formatProxyTimeout(summary.idleMs)}.`,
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

const httpMode = defineBackendRule(
  {
    id: 'http-mode',
    title: 'haproxy does not pass TLS through to the API server',
    explanation:
      'kubelets and administrators prove their identity with client certificates, which only work if TLS terminates at the API server. Use ' +
      '`mode tcp` and no `ssl` on `bind` and `server`. A proxy that terminates TLS on purpose can serve only clients with tokens.',
  },
  ({ section, frontends, servers }) => {
    const tlsServer = servers.find(({ options }) => options.has('ssl'))
    const httpSections = [section, ...frontends].filter((proxy) => getProxyMode(proxy) === 'http')
    const tlsFrontend = frontends.find(terminatesTls)
    const findingLine =
      (tlsFrontend && findOwnLines(tlsFrontend, 'bind')[0]) ??
      (httpSections[0] && findSetting(httpSections[0], 'mode')) ??
      tlsServer?.line

    // An http frontend with a tcp backend does not start at all, which haproxy/broken reports.
    if (!findingLine || (httpSections.length > 0 && getProxyMode(section) === 'tcp')) {
      return undefined
    }

    const requestsSucceed =
      tlsServer !== undefined && (tlsFrontend !== undefined || getProxyMode(section) === 'http')
    return {
      at: findingLine.at,
      message: `The TLS connections of clients do not reach the servers of ${section.name} unchanged.`,
      consequence: requestsSucceed
        ? 'Client certificates do not reach the API server, so kubelets and kubeadm cannot use this address.'
        : 'One side speaks TLS and the other does not, so no request reaches the API server.',
      harm: requestsSucceed ? undefined : 'cuts-normal-use',
      correction: [
        ...(requestsSucceed || tlsFrontend ? [confirmCertificateNames] : []),
        ...(frontends.some((frontend) => listBackendRoutes(frontend).length > 1)
          ? ['# Give the API a frontend of its own, because the other backends need HTTP.']
          : []),
        ...[...new Set(httpSections)].flatMap((proxy) =>
          suggestSetting(findingLine, proxy, 'mode', 'tcp'),
        ),
        ...(tlsFrontend ? ['# Remove ssl and crt from bind.'] : []),
        ...(tlsServer ? ['# Replace ssl with check-ssl on the servers.'] : []),
      ],
    }
  },
)

const proxyProtocol = defineBackendRule(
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
        confirmFirst(
          'curl -k https://SERVER:6443/livez',
          'gets a response',
          'the server is a proxy that needs the header',
        ),
        ...suggestRemovingOptions(option.line, { lines }, names),
      ],
    }
  },
)

const insecurePortRule: Rule = {
  ...insecurePort.rule,
  id: 'haproxy/insecure-port',
  *check(site) {
    for (const { file, config } of site.read(haproxyReader)) {
      for (const backend of selectInsecurePortBackends(
        listUsedBackends(config),
        collectBackendClues,
      )) {
        const { section, frontends } = backend
        if (
          frontends
            .flatMap(listFrontendListeners)
            .every(({ address }) => address && isLoopback(address))
        ) {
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
