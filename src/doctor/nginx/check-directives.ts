// Finds the `stream` directives that nginx would reject, and suggests corrections.

import { findNearestWord } from '../../base/nearest-word.js'
import { describeInvalidEndpoint, splitEndpoint } from '../proxy/endpoint.js'
import { hasPlaceholder } from '../proxy/placeholder.js'
import type { ProxyConfigError } from '../proxy/rule.js'
import {
  type Block,
  type Directive,
  findBlockDirectives,
  findDirectives,
  flattenDirectives,
  getDirectiveParameter,
  type NginxConfig,
} from './config.js'
import { parseNginxTime } from './tokens.js'

const timeDirectives = ['proxy_timeout', 'proxy_connect_timeout', 'proxy_next_upstream_timeout']
const singleValueDirectives = [
  ...timeDirectives,
  'proxy_pass',
  'proxy_next_upstream',
  'proxy_next_upstream_tries',
]

const httpOnlyDirectives =
  /^(location|ip_hash|keepalive|root|proxy_(read_timeout|send_timeout|set_header|http_version|redirect|buffering))$/

const commonDirectives = [...singleValueDirectives, 'listen', 'server', 'upstream', 'least_conn']

const serverParameters =
  /^(backup|down|resolve|drain|(weight|max_conns|max_fails|fail_timeout|service|slow_start)=.+)$/

const formatDirective = (name: string, values: readonly string[]): string =>
  `${[name, ...values].join(' ')};`

const reportMissingSemicolon = ({ name, values, at, endLine }: Directive): ProxyConfigError => {
  const isSimple = singleValueDirectives.includes(name) && endLine > at.line
  return {
    at,
    message: `${name} has too many values, probably because ";" is missing`,
    correction: isSimple
      ? formatDirective(name, values.slice(0, 1))
      : `# End line ${at.line} with ";".`,
  }
}

const checkUpstreamServer = (directive: Directive): ProxyConfigError | undefined => {
  const { at, values } = directive
  const [address = '', ...parameters] = values
  const invalidParameter = parameters.find((parameter) => !serverParameters.test(parameter))
  if (invalidParameter !== undefined && directive.endLine > at.line) {
    return reportMissingSemicolon(directive)
  }

  const validParameters = parameters.filter((parameter) => serverParameters.test(parameter))
  if (invalidParameter !== undefined) {
    return {
      at,
      message: `server has no parameter "${invalidParameter}"`,
      correction: formatDirective('server', [address, ...validParameters]),
    }
  }

  const failTimeout = getDirectiveParameter(directive, 'fail_timeout')
  if (
    failTimeout?.endsWith('ms') ||
    (failTimeout && !/[yM]/.test(failTimeout) && Number.isNaN(parseNginxTime(failTimeout)))
  ) {
    return {
      at,
      message: 'fail_timeout needs whole seconds',
      correction: formatDirective('server', values).replace(
        `timeout=${failTimeout}`,
        'timeout=10s',
      ),
    }
  }

  if (address.startsWith('unix:') || getDirectiveParameter(directive, 'service')) return undefined

  const endpoint = splitEndpoint(address)
  const problem =
    endpoint.port === undefined
      ? `The server ${address} has no port`
      : describeInvalidEndpoint(endpoint)
  return problem
    ? {
        at,
        message: problem,
        correction: formatDirective('server', ['ADDRESS:PORT', ...parameters]),
      }
    : undefined
}

const checkInStream = (directive: Directive): ProxyConfigError | undefined => {
  const { name, values, at } = directive
  if (httpOnlyDirectives.test(name)) {
    return { at, message: `${name} is for http, not for stream`, correction: `# Remove ${name}.` }
  }
  if (values.some(hasPlaceholder)) return undefined
  if (name === 'server' && !directive.block) return checkUpstreamServer(directive)
  if (singleValueDirectives.includes(name) && values.length > 1) {
    return reportMissingSemicolon(directive)
  }
  if (name === 'least_conn' && values.length > 0) return reportMissingSemicolon(directive)
  if (name === 'listen' && values.some((value) => commonDirectives.includes(value))) {
    return reportMissingSemicolon(directive)
  }
  if (timeDirectives.includes(name) && Number.isNaN(parseNginxTime(values[0]))) {
    return {
      at,
      message: `"${values[0] ?? ''}" is not a time: nginx needs a whole number with ms, s, m, h or d`,
      correction: formatDirective(name, [name === 'proxy_timeout' ? '1h' : '1s']),
    }
  }

  // Modules add directives, so only a typo in one of the common names is certain.
  const suggestion =
    commonDirectives.includes(name) || name.length > 40
      ? undefined
      : findNearestWord(name, commonDirectives)
  if (!suggestion || Math.abs(suggestion.length - name.length) > 1) return undefined

  const missingLetters = [...suggestion].filter((letter) => !name.includes(letter))
  if (missingLetters.length > 1) return undefined

  return {
    at,
    message: `nginx has no directive "${name}"`,
    correction: `# Write ${suggestion} instead of ${name}.`,
  }
}

function* checkServer(
  server: Block,
  stream: Block,
  isComplete: boolean,
): Generator<ProxyConfigError> {
  for (const name of singleValueDirectives) {
    const duplicate = findDirectives(server, name)[1]
    if (duplicate && !server.incomplete) {
      yield {
        at: duplicate.at,
        message: `${name} is set twice`,
        correction: `# Remove line ${duplicate.at.line}.`,
      }
    }
  }

  const [proxyPass] = findDirectives(server, 'proxy_pass')
  const target = proxyPass?.values[0] ?? ''
  if (!proxyPass || hasPlaceholder(target)) return

  const upstreams = findBlockDirectives(stream, 'upstream').map(
    ({ values }) => values[0]?.toLowerCase() ?? '',
  )

  if (/^https?:\/\//.test(target)) {
    yield {
      at: proxyPass.at,
      message: 'In stream, proxy_pass takes no URL',
      correction: formatDirective('proxy_pass', [target.replace(/^\w+:\/\/|\/$/g, '')]),
    }
  } else if (
    isComplete &&
    !target.includes(':') &&
    !upstreams.includes(target.toLowerCase()) &&
    !upstreams.some(hasPlaceholder)
  ) {
    yield {
      at: proxyPass.at,
      message: `There is no upstream named ${target}`,
      correction: formatDirective('proxy_pass', [upstreams[0] ?? 'ADDRESS:PORT']),
    }
  }
}

/**
 * Finds the directives that nginx rejects in a syntactically valid file. Only stream directives are
 * checked.
 */
export function* checkDirectives({
  root,
  streams,
  isFragment,
}: NginxConfig): Generator<ProxyConfigError> {
  const nestedStreams = findBlockDirectives(root, 'http').flatMap(({ block }) =>
    findBlockDirectives(block, 'stream'),
  )
  for (const { at } of nestedStreams) {
    yield {
      at,
      message: 'stream cannot be inside of http',
      correction: '# Move the block stream, or its include, behind the end of http.',
    }
  }

  for (const { at } of root.incomplete ? [] : findBlockDirectives(root, 'stream').slice(1)) {
    yield {
      at,
      message: 'There is a second stream block',
      correction: '# Move its content into the first one.',
    }
  }

  for (const stream of streams) {
    const upstreams = findBlockDirectives(stream, 'upstream')
    const servers = findBlockDirectives(stream, 'server')
    const nestedDirectives = [...upstreams, ...servers].flatMap(({ block }) => block.directives)
    yield* [...stream.directives, ...nestedDirectives].flatMap(
      (directive) => checkInStream(directive) ?? [],
    )

    for (const { at, block, values } of upstreams) {
      const mayHaveServer =
        block.incomplete ||
        flattenDirectives(block).some(
          ({ name, values }) =>
            name === 'server' || values.includes('server') || name.includes('lua'),
        )
      if (!mayHaveServer) {
        yield {
          at,
          message: `The upstream ${values[0] ?? 'without a name'} has no server`,
          correction: '# Add a line "server ADDRESS:PORT;" for each server.',
        }
      }
    }

    for (const { block } of servers) {
      yield* checkServer(block, stream, !isFragment && !stream.incomplete)
    }
  }
}
