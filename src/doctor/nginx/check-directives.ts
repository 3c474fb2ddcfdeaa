import { nearestWord } from '../../base/nearest-word.js'
import { endpointFault, splitEndpoint } from '../proxy/endpoint.js'
import { hasPlaceholder } from '../proxy/placeholder.js'
import type { Refusal } from '../proxy/rule.js'
import {
  allIn,
  type Block,
  blocksNamed,
  type Directive,
  type NginxConfig,
  named,
  parameter,
} from './config.js'
import { timeMs } from './tokens.js'

const times = ['proxy_timeout', 'proxy_connect_timeout', 'proxy_next_upstream_timeout']
const single = [...times, 'proxy_pass', 'proxy_next_upstream', 'proxy_next_upstream_tries']

const onlyHttp =
  /^(location|ip_hash|keepalive|root|proxy_(read_timeout|send_timeout|set_header|http_version|redirect|buffering))$/

const common = [...single, 'listen', 'server', 'upstream', 'least_conn']

const serverParameters =
  /^(backup|down|resolve|drain|(weight|max_conns|max_fails|fail_timeout|service|slow_start)=.+)$/

const written = (name: string, values: readonly string[]): string =>
  `${[name, ...values].join(' ')};`

const lacksSemicolon = ({ name, values, at, endLine }: Directive): Refusal => {
  const isSimple = single.includes(name) && endLine > at.line
  return {
    at,
    message: `${name} has too many values, probably because ";" is missing`,
    correction: isSimple ? written(name, values.slice(0, 1)) : `# End line ${at.line} with ";".`,
  }
}

const checkUpstreamServer = (directive: Directive): Refusal | undefined => {
  const { at, values } = directive
  const [address = '', ...parameters] = values
  const wrong = parameters.find((parameter) => !serverParameters.test(parameter))
  if (wrong !== undefined && directive.endLine > at.line) return lacksSemicolon(directive)

  const valid = parameters.filter((parameter) => serverParameters.test(parameter))
  if (wrong !== undefined) {
    return {
      at,
      message: `server has no parameter "${wrong}"`,
      correction: written('server', [address, ...valid]),
    }
  }

  const failTimeout = parameter(directive, 'fail_timeout')
  if (
    failTimeout?.endsWith('ms') ||
    (failTimeout && !/[yM]/.test(failTimeout) && Number.isNaN(timeMs(failTimeout)))
  ) {
    return {
      at,
      message: 'fail_timeout needs whole seconds',
      correction: written('server', values).replace(`timeout=${failTimeout}`, 'timeout=10s'),
    }
  }

  if (address.startsWith('unix:') || parameter(directive, 'service')) return undefined

  const endpoint = splitEndpoint(address)
  const fault =
    endpoint.port === undefined ? `The server ${address} has no port` : endpointFault(endpoint)
  return fault
    ? { at, message: fault, correction: written('server', ['ADDRESS:PORT', ...parameters]) }
    : undefined
}

const checkInStream = (directive: Directive): Refusal | undefined => {
  const { name, values, at } = directive
  if (onlyHttp.test(name)) {
    return { at, message: `${name} is for http, not for stream`, correction: `# Remove ${name}.` }
  }
  if (values.some(hasPlaceholder)) return undefined
  if (name === 'server' && !directive.block) return checkUpstreamServer(directive)
  if (single.includes(name) && values.length > 1) return lacksSemicolon(directive)
  if (name === 'least_conn' && values.length > 0) return lacksSemicolon(directive)
  if (name === 'listen' && values.some((value) => common.includes(value))) {
    return lacksSemicolon(directive)
  }
  if (times.includes(name) && Number.isNaN(timeMs(values[0]))) {
    return {
      at,
      message: `"${values[0] ?? ''}" is not a time: nginx needs a whole number with ms, s, m, h or d`,
      correction: written(name, [name === 'proxy_timeout' ? '1h' : '1s']),
    }
  }

  // Modules add directives, so only a slip in one of the common names is certain.
  const meant = common.includes(name) || name.length > 40 ? undefined : nearestWord(name, common)
  if (
    !meant ||
    Math.abs(meant.length - name.length) > 1 ||
    [...meant].filter((letter) => !name.includes(letter)).length > 1
  ) {
    return undefined
  }

  return {
    at,
    message: `nginx has no directive "${name}"`,
    correction: `# Write ${meant} instead of ${name}.`,
  }
}

function* checkServer(server: Block, stream: Block, isWhole: boolean): Generator<Refusal> {
  for (const name of single) {
    const second = named(server, name)[1]
    if (second && !server.incomplete) {
      yield {
        at: second.at,
        message: `${name} is set twice`,
        correction: `# Remove line ${second.at.line}.`,
      }
    }
  }

  const [pass] = named(server, 'proxy_pass')
  const target = pass?.values[0] ?? ''
  if (!pass || hasPlaceholder(target)) return

  const upstreams = blocksNamed(stream, 'upstream').map(
    ({ values }) => values[0]?.toLowerCase() ?? '',
  )

  if (/^https?:\/\//.test(target)) {
    yield {
      at: pass.at,
      message: 'In stream, proxy_pass takes no URL',
      correction: written('proxy_pass', [target.replace(/^\w+:\/\/|\/$/g, '')]),
    }
  } else if (
    isWhole &&
    !target.includes(':') &&
    !upstreams.includes(target.toLowerCase()) &&
    !upstreams.some(hasPlaceholder)
  ) {
    yield {
      at: pass.at,
      message: `There is no upstream named ${target}`,
      correction: written('proxy_pass', [upstreams[0] ?? 'ADDRESS:PORT']),
    }
  }
}

/**
 * What nginx refuses in a file that it can read. Of the directives, only those for streams are
 * checked.
 */
export function* checkDirectives({ root, streams, isFragment }: NginxConfig): Generator<Refusal> {
  for (const { at } of blocksNamed(root, 'http').flatMap(({ block }) =>
    blocksNamed(block, 'stream'),
  )) {
    yield {
      at,
      message: 'stream cannot be inside of http',
      correction: '# Move the block stream, or its include, behind the end of http.',
    }
  }

  for (const { at } of root.incomplete ? [] : blocksNamed(root, 'stream').slice(1)) {
    yield {
      at,
      message: 'There is a second block stream',
      correction: '# Move its content into the first one.',
    }
  }

  for (const stream of streams) {
    const [upstreams, servers] = [blocksNamed(stream, 'upstream'), blocksNamed(stream, 'server')]
    const inner = [...upstreams, ...servers].flatMap(({ block }) => block.directives)
    yield* [...stream.directives, ...inner].flatMap((directive) => checkInStream(directive) ?? [])

    for (const { at, block, values } of upstreams) {
      if (
        !block.incomplete &&
        allIn(block).every(
          ({ name, values }) =>
            name !== 'server' && !values.includes('server') && !name.includes('lua'),
        )
      ) {
        yield {
          at,
          message: `The upstream ${values[0]} has no server`,
          correction: '# Add a line "server ADDRESS:PORT;" for each server.',
        }
      }
    }

    for (const { block } of servers) {
      yield* checkServer(block, stream, !isFragment && !stream.incomplete)
    }
  }
}
