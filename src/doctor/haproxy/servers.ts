import { memoizeWeakly } from '../../base/memoize.js'
import { type Endpoint, splitEndpoint } from '../proxy/endpoint.js'
import type { Line, Section } from './config.js'
import { serverValues } from './keywords.js'

/** An option on a `server` or `default-server` line. `index` is its position in `line.words`. */
export interface ServerOption {
  name: string
  value: string | undefined
  line: Line
  index: number
}

export interface Server extends Endpoint {
  name: string
  line: Line
  /** Includes the `default-server` options. An option disabled with `no-` is absent. */
  options: ReadonlyMap<string, ServerOption>
}

const firstOptionIndex: ReadonlyMap<string, number> = new Map([
  ['default-server', 1],
  ['server', 3],
  ['server-template', 4],
])

/** Empty for lines that are not about servers. */
export const parseServerOptions = (line: Line): ServerOption[] => {
  const options: ServerOption[] = []
  const firstIndex = firstOptionIndex.get(line.words[0] ?? '') ?? line.words.length

  for (let index = firstIndex; index < line.words.length; index++) {
    const name = line.words[index]?.split('(', 1)[0] ?? ''
    options.push({
      name,
      line,
      index,
      value: serverValues.has(name) ? line.words[++index] : undefined,
    })
  }

  return options
}

/** Parses `ADDRESS:PORT`, ignoring an address family prefix such as `ipv4@`. */
export const parseHaproxyEndpoint = (text: string): Endpoint =>
  splitEndpoint(text.replace(/^(ipv|tcp)[46]?@/, ''))

const withOptions = (
  inheritedOptions: ReadonlyMap<string, ServerOption>,
  line: Line,
): Map<string, ServerOption> => {
  const options = new Map(inheritedOptions)
  for (const option of parseServerOptions(line)) {
    if (option.name === 'enabled') options.delete('disabled')
    else if (option.name.startsWith('no-')) options.delete(option.name.slice(3))
    else options.set(option.name, option)
  }

  return options
}

interface SectionServers {
  servers: Server[]
  /** The options of `default-server` at the end of the section. */
  defaults: Server['options']
}

const readServers = memoizeWeakly((section: Section): SectionServers => {
  const result: SectionServers = {
    servers: [],
    defaults: section.defaults ? readServers(section.defaults).defaults : new Map(),
  }

  for (const line of section.lines) {
    const [keyword = '', name = ''] = line.words
    const address = line.words[(firstOptionIndex.get(keyword) ?? 0) - 1]
    if (keyword === 'default-server') {
      result.defaults = withOptions(result.defaults, line)
    } else if (address !== undefined) {
      result.servers.push({
        name,
        line,
        ...parseHaproxyEndpoint(address),
        options: withOptions(result.defaults, line),
      })
    }
  }

  return result
})

/** The servers of a backend. `default-server` applies only to the servers after it. */
export const listBackendServers = (section: Section): Server[] => readServers(section).servers
