// Finds haproxy errors that involve several lines, such as duplicate names and missing backends.

import { hasPlaceholder } from '../proxy/placeholder.js'
import type { ProxyConfigError } from '../proxy/rule.js'
import {
  findOwnLines,
  findSetting,
  getInheritanceChain,
  getProxyMode,
  type HaproxyConfig,
  isBackend,
  isFrontend,
  listBackendRoutes,
  type Section,
} from './config.js'
import { listBackendServers } from './servers.js'

/** True if no template or condition can change the settings of the section or its defaults. */
export const isSectionCertain = (section: Section): boolean =>
  getInheritanceChain(section).every(({ uncertain }) => !uncertain)

/** Returns the items that reuse the name of an earlier item. */
const findDuplicates = <Item extends { name: string }>(items: readonly Item[]): Item[] => {
  const names = new Set<string>()
  const duplicates: Item[] = []

  for (const item of items) {
    if (hasPlaceholder(item.name)) continue
    if (names.has(item.name)) duplicates.push(item)
    names.add(item.name)
  }

  return duplicates
}

function* checkServers(section: Section, config: HaproxyConfig): Generator<ProxyConfigError> {
  const servers = listBackendServers(section).filter(({ line }) => line.words[0] === 'server')
  for (const { name, line, options } of findDuplicates(servers)) {
    if (!options.has('id') && !section.repeats) {
      yield {
        at: line.at,
        message: `${section.name} has two servers named ${name}`,
        correction: line.raw.with(1, `${name}-2`).join(' '),
      }
    }
  }

  if (config.isFragment) return

  const verifiesByDefault =
    findOwnLines({ lines: config.global }, 'ssl-server-verify', 'none').length === 0
  const connect =
    findSetting(section, 'http-check', 'connect') ?? findSetting(section, 'tcp-check', 'connect')
  const literalServers = servers.filter(({ line }) => !line.words.slice(3).some(hasPlaceholder))

  for (const { name, line, options, portText, address } of literalServers) {
    const usesTls =
      options.has('ssl') ||
      options.has('check-ssl') ||
      (options.has('check') && connect?.words.includes('ssl'))
    if (usesTls && verifiesByDefault && !options.has('verify') && !options.has('ca-file')) {
      yield {
        at: line.at,
        message: `The server ${name} uses TLS without ca-file or verify none`,
        correction: `${line.raw.join(' ')} ${options.has('ssl') ? 'ca-file PATH' : 'verify none'}`,
      }
    }

    const isAddress = /^[\d.]+$/.test(address)
    const hasCheckTarget =
      portText !== undefined || options.has('port') || options.has('addr') || connect !== undefined
    if (isAddress && options.has('check') && !hasCheckTarget) {
      yield {
        at: line.at,
        message: `The server ${name} has no port to check`,
        correction: line.raw.with(2, `${address}:PORT`).join(' '),
      }
    }
  }
}

/**
 * Finds the errors that haproxy reports after it has read all lines. `isElsewhere` tells whether a
 * backend may be in another file.
 */
export function* checkSections(
  config: HaproxyConfig,
  isElsewhere: (backend: string) => boolean,
): Generator<ProxyConfigError> {
  const certainSections = config.sections.filter(isSectionCertain)
  const unconditionalSections = certainSections.filter(({ isOptional }) => !isOptional)
  const duplicates = new Set([
    ...findDuplicates(unconditionalSections.filter(isBackend)),
    ...findDuplicates(unconditionalSections.filter(isFrontend)),
  ])

  for (const { kind, name, at } of duplicates) {
    yield {
      at,
      message: `Two sections are named ${name}`,
      correction: `# Remove one, or rename it and the lines that use it: ${kind} ${name}-2`,
    }
  }

  const backends = new Map(
    config.sections.filter(isBackend).map((backend) => [backend.name, backend]),
  )
  const namesAreKnown =
    ![...backends.keys()].some(hasPlaceholder) && certainSections.length === config.sections.length

  for (const frontend of certainSections.filter(
    (section) => isFrontend(section) && !findSetting(section, 'disabled'),
  )) {
    for (const { words, at } of listBackendRoutes(frontend)) {
      const name = words[1] ?? ''
      const backend = backends.get(name)
      const isDynamicName = hasPlaceholder(name) || name.includes('%')
      if (!backend && namesAreKnown && !isDynamicName && !isElsewhere(name)) {
        yield {
          at,
          message: `There is no backend named ${name}`,
          correction: `# Name one of: ${[...backends.keys()].slice(0, 10).join(', ')}`,
        }
      }

      if (
        backend &&
        isSectionCertain(backend) &&
        !config.isFragment &&
        getProxyMode(frontend) === 'http' &&
        getProxyMode(backend) === 'tcp'
      ) {
        yield {
          at,
          message: `${frontend.name} has mode http, but its backend ${name} has mode tcp`,
          correction: `# Add "mode tcp" after line ${frontend.at.line}, or give both sections mode http.`,
        }
      }
    }
  }

  for (const backend of certainSections.filter(
    (section) => isBackend(section) && !findSetting(section, 'disabled'),
  )) {
    yield* checkServers(backend, config)
  }
}
