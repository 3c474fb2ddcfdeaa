// Doctor rules for how quickly haproxy moves clients away from a failed API server.

import {
  backendDetectMs,
  backendFailedMs,
  connectWaitMs,
  openConnectionMs,
} from '../../../config/outage/api-server.js'
import type { OutageSpan } from '../../../model/outage-span.js'
import { confirmNotInherited, createEdits } from '../../correction.js'
import { formatOutageSpan, seriousOutageMs } from '../../finding.js'
import { hasSeveralServers } from '../../proxy/summary.js'
import { clientPing, formatProxyTimeout, longConnectMs } from '../../proxy/timeouts.js'
import type { ApiBackend } from '../api-backends.js'
import { findOwnLines, findSetting } from '../config.js'
import type { HealthCheck } from '../health-check.js'
import { parseHaproxyTime } from '../tokens.js'
import { defineBackendRule, suggestRemovingOptions, suggestSetting } from './backend-rule.js'
import { speedUpChecks } from './faster-checks.js'

const getDetectionSpan = (check: HealthCheck): OutageSpan => ({
  ...backendDetectMs({ backendCheck: check }),
  because: `${check.fall} health checks without a response`,
})

/** The check that takes longest to notice a server that does not respond. */
const findSlowestCheck = ({ checks }: ApiBackend): HealthCheck | undefined =>
  [...checks.values()]
    .filter((check) => check !== undefined)
    .filter((check) => Number.isFinite(getDetectionSpan(check).highMs))
    .sort((a, b) => getDetectionSpan(b).highMs - getDetectionSpan(a).highMs)[0]

const slowDetection = defineBackendRule(
  {
    id: 'slow-detection',
    title: 'haproxy is slow to notice a failed API server',
    explanation:
      'haproxy uses a server until `fall` checks in a row have failed. Each check of a machine that does not respond also waits for its ' +
      'time limit. The finding is an error if `inter` times `fall` is 15 s or more, and a warning if only those waits add up to 15 s.',
  },
  (backend) => {
    const check = findSlowestCheck(backend)
    if (!check || getDetectionSpan(check).highMs < seriousOutageMs) return undefined

    const unresponsiveSpan = getDetectionSpan(check)
    const failureSpan = backendFailedMs(check)
    const { options } = check.server
    const findingLine = (options.get('inter') ?? options.get('fall') ?? check.server).line

    const outages = [
      ...['control-plane-power', 'control-plane-isolated'].map((fault) => ({
        fault,
        span: unresponsiveSpan,
      })),
      ...(check.kind === 'http' ? [{ fault: 'apiserver-freeze', span: unresponsiveSpan }] : []),
      ...(backend.summary.redispatch ? [] : [{ fault: 'apiserver-kill', span: failureSpan }]),
    ]

    return {
      at: findingLine.at,
      message: `haproxy checks every ${formatProxyTimeout(check.intervalMs)} and stops using a server after ${check.fall} failed checks.`,
      consequence: `If a control plane stops responding, its share of the new connections hangs or fails for ${formatOutageSpan(unresponsiveSpan)}.`,
      outages: check.intervalMs * check.fall >= seriousOutageMs ? outages : [],
      correction: [
        ...(backend.config.isFragment
          ? [confirmNotInherited('grep -r default-server /etc/haproxy')]
          : []),
        ...speedUpChecks(findingLine, check.section),
      ],
    }
  },
)

const connectTimeout = defineBackendRule(
  {
    id: 'connect-timeout',
    title: 'haproxy waits long for a connection to an API server',
    explanation:
      'A machine without power does not refuse connections. Each connection that haproxy sends there waits for `timeout connect` before ' +
      'it can go to another server. The rule reports a timeout that is absent, or 30 s or more. In one network, a second is enough.',
  },
  (backend) => {
    const { section, summary, config } = backend
    // Negated so that NaN, an unreadable timeout, is not reported.
    if (!(summary.connectMs >= longConnectMs)) return undefined

    const line = findSetting(section, 'timeout', 'connect')
    const findingLine = line ?? section
    const check = findSlowestCheck(backend)
    const connectWait = connectWaitMs(summary.connectMs, 1)

    // Closing the sessions of a server also closes those that still wait for it.
    const wait =
      summary.closesSessions && check
        ? { ...connectWait, highMs: Math.min(connectWait.highMs, getDetectionSpan(check).highMs) }
        : connectWait
    const isUnknown = !line && config.isFragment

    return {
      at: findingLine.at,
      message: Number.isFinite(summary.connectMs)
        ? `timeout connect is ${formatProxyTimeout(summary.connectMs)}.`
        : `${section.name} has no timeout connect${isUnknown ? ', unless another file sets it' : ''}.`,
      consequence: `If a control plane loses power, each connection that is sent there hangs for ${formatOutageSpan(wait)}.`,
      outages:
        isUnknown || !hasSeveralServers(backend)
          ? []
          : [{ fault: 'control-plane-power', span: wait }],
      correction: [
        ...(isUnknown ? [confirmNotInherited('grep -r "timeout connect" /etc/haproxy')] : []),
        ...suggestSetting(findingLine, section, 'timeout connect', '1s'),
      ],
    }
  },
)

const noRedispatch = defineBackendRule(
  {
    id: 'no-redispatch',
    title: 'haproxy does not try another API server',
    explanation:
      'Without `option redispatch`, haproxy repeats a failed connection attempt with the same server, and then closes the connection of ' +
      'the client. With it and at least one retry, clients do not notice a server that has exited.',
  },
  (backend) => {
    const { section, summary } = backend
    if (summary.redispatch || backend.servers.length === 0) return undefined

    const check = findSlowestCheck(backend)
    const failureSpan = check && backendFailedMs(check)
    const edits = createEdits(section)

    return {
      at: section.at,
      message: `${section.name} does not repeat a failed connection attempt with another server.`,
      consequence: `If an API server exits, its share of the new connections fails ${failureSpan ? `for ${formatOutageSpan(failureSpan)}` : 'until it is back'}.`,
      // A longer outage is reported by slow-detection instead.
      outages:
        failureSpan && hasSeveralServers(backend) && failureSpan.highMs < seriousOutageMs
          ? [{ fault: 'apiserver-kill', span: failureSpan }]
          : [],
      correction: [
        ...edits.addAfter(section, 'option redispatch 1'),
        ...[
          ...findOwnLines(section, 'option', 'redispatch'),
          ...findOwnLines(section, 'no', 'option', 'redispatch'),
        ].flatMap(edits.remove),
        ...(summary.retries === 0 ? suggestSetting(section, section, 'retries', '2') : []),
      ],
    }
  },
)

const sessionsKept = defineBackendRule(
  {
    id: 'sessions-kept',
    title: 'haproxy keeps the connections to an API server that is down',
    explanation:
      'Clients keep one connection for hours. When a server is marked as down, haproxy leaves those connections open, so each client has ' +
      'to notice the failure itself. `on-marked-down shutdown-sessions` closes them, and the clients connect to another server.',
  },
  (backend) => {
    const { section, summary, servers } = backend
    if (summary.closesSessions || !servers[0]) return undefined

    return {
      at: servers[0].line.at,
      message: `The connections to a server of ${section.name} stay open when it is marked as down.`,
      consequence:
        `If an API server hangs, Go clients that are connected to it wait ${formatOutageSpan(openConnectionMs({ http2: clientPing }))}, ` +
        'and other clients until the idle timeout. New connections are not affected.',
      correction: createEdits(servers[0].line).addAfter(
        section,
        'default-server on-marked-down shutdown-sessions',
      ),
    }
  },
)

/** A lower `maxconn` is reported: every kubelet, kube-proxy and controller keeps a connection. */
const minConnectionLimit = 500

const throttled = defineBackendRule(
  {
    id: 'throttled',
    title: 'haproxy limits the connections to an API server',
    explanation:
      'In mode tcp, `maxconn` of a server counts connections, which clients keep for hours. `slowstart` lowers that limit after a ' +
      'restart, when all clients connect at once. The API server has its own protection against overload.',
  },
  ({ section, servers }) => {
    const limitedServer = servers.find(({ options }) => {
      const limit = Number(options.get('maxconn')?.value)
      return (
        limit > 0 &&
        (limit < minConnectionLimit || parseHaproxyTime(options.get('slowstart')?.value) > 5000)
      )
    })
    const option = limitedServer?.options.get('maxconn')
    if (!option) return undefined

    return {
      at: option.line.at,
      message: `An API server gets at most ${option.value} connections${limitedServer?.options.has('slowstart') ? ', and fewer after a restart' : ''}.`,
      consequence:
        'After a failure, the clients of all servers connect to those that are left. Clients beyond the limit wait in a queue.',
      correction: [
        ...createEdits(option.line).addAfter(section, 'default-server maxconn 0 slowstart 0'),
        ...suggestRemovingOptions(option.line, section, ['maxconn', 'slowstart']),
      ],
    }
  },
)

export const failoverRules = [slowDetection, connectTimeout, noRedispatch, sessionsKept, throttled]
