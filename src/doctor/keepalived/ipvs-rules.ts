// Doctor rules for setups in which keepalived itself balances the API with IPVS (`virtual_server`
// and `real_server`), instead of haproxy or nginx.

import { span } from '../../model/outage-span.js'
import type { Rule, Site, SourceFile } from '../analyzer.js'
import type { Located } from '../correction.js'
import { formatOutageSpan, seriousOutageMs } from '../finding.js'
import {
  type AnonymousRefusal,
  confirmReadyz,
  findAnonymousRefusal,
} from '../kubernetes/anonymous-auth.js'
import { kubernetesNamePattern, listProxiesOnHost, locateBlock } from './balancers.js'
import { type Block, findBlocks, findLastBlock, readNumberSetting } from './blocks.js'
import { createBlockEdits, findExceededLimits } from './edits.js'
import { keepalivedReader } from './reader.js'

const isPortOfApiProxy = (site: Site, { host }: SourceFile, port: string): boolean =>
  listProxiesOnHost(site, host).some(({ listeners }) =>
    listeners.some((listener) => listener.address === '*' && listener.port === Number(port)),
  )

/** The `virtual_server` blocks for the API. */
export const listApiVirtualServers = (
  site: Site,
): { service: Block; servers: Block[]; partial: boolean; isTemplate: boolean }[] =>
  site.read(keepalivedReader).flatMap(({ file, config }) =>
    findBlocks(config[0]?.top ?? [], 'virtual_server')
      .map((service) => ({
        service,
        servers: findBlocks(service.children, 'real_server'),
        partial: config[0]?.partial === true,
        isTemplate: /\{[%{]|<%|%\{/.test(file.text),
      }))
      .filter(({ service, servers }) =>
        [service, ...servers].some(
          ({ words: [, , port = ''] }) =>
            /^1?6443$/.test(port) ||
            (port === '8443' && kubernetesNamePattern.test(file.text)) ||
            isPortOfApiProxy(site, file, port),
        ),
      ),
  )

const findCheck = ({ children }: Block): Block | undefined =>
  children.find(({ words }) => /_(CHECK|GET)$/.test(words[0] ?? ''))

/** The highest recommended values. Times are in seconds. */
const retryLimits = { connect_timeout: 2, retry: 1, delay_before_retry: 1 }

/** `nb_get_retry` is an older name of `retry` in an HTTP check. Of the two, the last one counts. */
const getRetryKeyword = (check: Block | undefined): string => {
  const keywords = check?.words[0]?.endsWith('_GET') ? ['retry', 'nb_get_retry'] : ['retry']
  return (
    check?.children.findLast(({ words }) => keywords.includes(words[0] ?? ''))?.words[0] ?? 'retry'
  )
}

/** The settings that apply to the check of a server. NaN if a variable hides one. */
const readTiming = (service: Block, server: Block): typeof retryLimits & { delay_loop: number } => {
  const check = findCheck(server)
  const isTcp = check?.words[0] === 'TCP_CHECK'
  const lines = [...service.children, ...server.children, ...(check?.children ?? [])]
  const read = (keyword: string, defaultValue: number): number =>
    readNumberSetting(lines, keyword, defaultValue) ?? Number.NaN

  return {
    delay_loop: read('delay_loop', 60),
    connect_timeout: read('connect_timeout', 5),
    retry: read(getRetryKeyword(check), 1),
    delay_before_retry: read('delay_before_retry', isTcp ? 1 : 3),
  }
}

const speedUpChecks = (
  findingLine: Located,
  service: Block,
  servers: readonly Block[],
): string[] => {
  const edits = createBlockEdits(findingLine)

  const lowerDelay = (block: Block, defaultValue: number): string[] =>
    edits.set(
      block,
      findExceededLimits(
        { delay_loop: 2 },
        { delay_loop: readNumberSetting(block.children, 'delay_loop', defaultValue) },
      ),
    )

  const serverEdits = servers.flatMap((server) => {
    const check = findCheck(server)
    if (!check) return []

    const loweredSettings = Object.fromEntries(
      Object.entries(findExceededLimits(retryLimits, readTiming(service, server))).map(
        ([keyword, value]) => [keyword === 'retry' ? getRetryKeyword(check) : keyword, value],
      ),
    )

    return [...lowerDelay(server, 0), ...lowerDelay(check, 0), ...edits.set(check, loweredSettings)]
  })

  return [...lowerDelay(service, 60), ...serverEdits]
}

/** The check goes to another port or address than the traffic, for example to a proxy. */
const isCheckedElsewhere = (server: Block): boolean => {
  const [, address, port] = server.words
  const lines = findCheck(server)?.children ?? []
  const checkedAddress = findLastBlock(lines, 'connect_ip')?.words[1] ?? address
  const checkedPort = findLastBlock(lines, 'connect_port')?.words[1] ?? port

  return checkedAddress !== address || checkedPort !== port
}

const formatRetrySettings = (current: readonly Record<string, number>[]): string[] =>
  Object.entries(retryLimits).map(([keyword, limit]) => {
    const lowerValues = current
      .flatMap((timing) => timing[keyword] ?? [])
      .filter((value) => value < limit)
    return `  ${keyword} ${Math.min(limit, ...lowerValues)}`
  })

const suggestReadinessCheck = (
  service: Block,
  servers: readonly Block[],
  refusal: AnonymousRefusal | undefined,
): string[] => [
  refusal
    ? `# ${refusal.reason}. First confirm that \`keepalived --version\` is 2.2 or later: if it ignores the second status, these lines stop the API. They notice a server that hangs. To notice the loss of etcd too, afterwards allow anonymous requests for /readyz in the AuthenticationConfiguration of the API servers.`
    : confirmReadyz('keepalived/no-readiness'),
  `# In each real_server that sends no request, ${servers.some(isCheckedElsewhere) ? 'before' : 'instead of'} its check:`,
  'SSL_GET {',
  '  url {',
  '    path /readyz',
  `    status_code ${refusal ? '200 401' : '200'}`,
  '  }',
  ...formatRetrySettings(servers.map((server) => readTiming(service, server))),
  '}',
]

const oneServer: Rule = {
  id: 'keepalived/one-real-server',
  title: 'A virtual server forwards to one machine',
  explanation:
    'With one real_server, it does not help that the virtual IP moves: every holder forwards to the same machine.',
  isAboutRedundancy: true,
  *check(site) {
    const services = listApiVirtualServers(site)
    for (const { service, servers, partial, isTemplate } of services) {
      const [onlyServer] = servers
      const target = onlyServer?.words[1] ?? ''
      if (!onlyServer || servers.length > 1 || partial || isTemplate) continue

      const isRemoteAddress = /^(?!127\.)[\d.]+$/.test(target)
      if (!isRemoteAddress) continue

      // Each balancer may forward to its own machine.
      const hasOtherTargets = services.some(
        (other) =>
          other.service.words[1] === service.words[1] &&
          other.servers.some(({ words }) => words[1] !== target),
      )
      if (hasOtherTargets) continue

      yield {
        ...locateBlock(onlyServer),
        message: `${target} is the only real_server of the API.`,
        consequence: `If ${target} fails, the API is down until it is repaired.`,
        outages: [{ fault: 'control-plane-power', span: 'until repaired' }],
        correction: ['# Add a real_server block for each control plane.'],
      }
    }
  },
}

const noReadiness: Rule = {
  id: 'keepalived/no-readiness',
  title: 'A virtual server does not check whether an API server is ready',
  explanation:
    'An API server that hangs or has lost etcd still accepts connections, so TCP_CHECK succeeds. /readyz fails. k3s, RKE2, k0s, Talos and ' +
    'any API server with --anonymous-auth=false respond to an anonymous check with status 401. There, write `status_code 200 401`, and ' +
    'then allow /readyz under `anonymous.conditions` of an AuthenticationConfiguration, which replaces the flag.',
  *check(site) {
    for (const { service, servers, partial, isTemplate } of listApiVirtualServers(site)) {
      const server = servers.find((candidate) =>
        [undefined, 'TCP_CHECK', 'PING_CHECK'].includes(findCheck(candidate)?.words[0]),
      )
      if (!server || partial || (servers.length < 2 && !isTemplate)) continue

      const check = findCheck(server)
      const refusal = findAnonymousRefusal(site, {
        names: [server.file.text],
        addresses: servers.map(({ words }) => words[1] ?? ''),
      })

      yield {
        ...locateBlock(check ?? server),
        message: check
          ? `${check.words[0]} succeeds for an API server that is not ready.`
          : 'This real_server has no check.',
        consequence: `If an API server ${check ? 'hangs or loses etcd' : 'fails'}, its share of the connections fails until somebody repairs it.`,
        outages: [
          'apiserver-freeze',
          'apiserver-etcd-cut',
          ...(check ? [] : ['control-plane-power']),
        ].map((fault) => ({
          fault,
          span: 'until repaired',
        })),
        correction: suggestReadinessCheck(service, servers, refusal),
      }
    }
  },
}

const loopPattern = /(\{%|\{\{|%\{)[-~+]? *(for|range)\b|\.each\b/

const slowServerCheck: Rule = {
  id: 'keepalived/slow-server-check',
  title: 'A virtual server notices a failed API server late',
  explanation:
    'Checks are delay_loop seconds apart, 60 by default. A machine that does not respond is removed after connect_timeout for the first ' +
    'attempt and for each retry, with delay_before_retry between them.',
  *check(site) {
    for (const { service, servers } of listApiVirtualServers(site)) {
      const [server] = servers
      const check = server && findCheck(server)
      if (
        !check ||
        (servers.length < 2 && !loopPattern.test(server.file.text)) ||
        !/^(TCP_CHECK|HTTP_GET|SSL_GET)$/.test(check.words[0] ?? '')
      ) {
        continue
      }

      const timing = readTiming(service, server)
      const retries = timing.retry
      const attemptSeconds =
        (retries + 1) * timing.connect_timeout + retries * timing.delay_before_retry

      const outage = span(
        attemptSeconds * 1000,
        (attemptSeconds + timing.delay_loop) * 1000,
        `${retries + 1} checks without a response`,
      )
      // Negated so that NaN, an unknown timing, is not reported.
      if (!(outage.highMs >= seriousOutageMs)) continue

      const findingLine = locateBlock(findLastBlock(service.children, 'delay_loop') ?? service)
      yield {
        ...findingLine,
        message: `An API server is checked every ${timing.delay_loop} s, and ${retries + 1} attempts must fail.`,
        consequence: `If a control plane fails, its share of the new connections fails for ${formatOutageSpan(outage)}.`,
        outages: [{ fault: 'control-plane-power', span: outage }],
        correction: speedUpChecks(findingLine, service, servers),
      }
    }
  },
}

const persistence: Rule = {
  id: 'keepalived/persistence',
  title: 'A virtual server keeps clients on a failed API server',
  explanation:
    'With persistence, IPVS sends every connection of a client to the same server, so its retries fail too, until the check removes that ' +
    'server. With inhibit_on_failure, they go on failing afterwards. API servers keep no sessions, so they need no persistence.',
  *check(site) {
    for (const { service, servers, isTemplate } of listApiVirtualServers(site)) {
      const line = findLastBlock(service.children, 'persistence_timeout')
      if (!line || line.words[1] === '0' || (servers.length < 2 && !isTemplate)) continue

      yield {
        ...locateBlock(line),
        message: 'All connections of a client go to the same API server.',
        consequence:
          'If that server fails or hangs, each retry of its clients goes there again, although others could respond.',
        correction: findBlocks(service.children, 'persistence_timeout').flatMap(
          createBlockEdits(locateBlock(line)).remove,
        ),
      }
    }
  },
}

export const ipvsRules: readonly Rule[] = [oneServer, noReadiness, slowServerCheck, persistence]
