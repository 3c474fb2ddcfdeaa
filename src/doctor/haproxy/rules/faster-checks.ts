import { createEdits, type Located } from '../../correction.js'
import type { Section } from '../config.js'
import { getHealthCheck } from '../health-check.js'
import { listBackendServers, type ServerOption } from '../servers.js'
import { parseHaproxyTime } from '../tokens.js'
import { suggestRemovingOptions } from './backend-rule.js'

/**
 * The highest recommended value of each health check option: milliseconds, or a count for `fall`.
 */
const limits = [
  { name: 'inter', field: 'intervalMs', limit: 2000 },
  { name: 'fastinter', field: 'fastIntervalMs', limit: 500 },
  { name: 'downinter', field: 'downIntervalMs', limit: 1000 },
  { name: 'fall', field: 'fall', limit: 2 },
] as const

/** `parseHaproxyTime` also reads the plain number of `fall`. A variable exceeds no limit. */
const exceedsLimit = (option: ServerOption): boolean =>
  limits.some(({ name, limit }) => name === option.name && parseHaproxyTime(option.value) > limit)

const formatOption = (name: string, value: number): string => {
  if (name === 'fall') return `fall ${value}`
  return value % 1000 === 0 ? `${name} ${value / 1000}s` : `${name} ${value}ms`
}

/** Builds a correction that speeds up a section's slow health checks without slowing any down. */
export const speedUpChecks = (findingLine: Located, section: Section): string[] => {
  const checks = listBackendServers(section).flatMap(
    (server) => getHealthCheck(section, server) ?? [],
  )
  const defaults: string[] = []

  for (const { name, field, limit } of limits) {
    // A new default-server overrides inherited values, but not those that stay in the section.
    const affectedChecks = checks.filter(({ server }) => {
      const option = server.options.get(name)
      return !option || !section.lines.includes(option.line) || exceedsLimit(option)
    })
    const values = affectedChecks.map((check) => check[field])

    if (values.some(Number.isNaN)) continue

    if (values.some((value) => value > limit)) {
      defaults.push(formatOption(name, Math.min(limit, ...values)))
    }
  }

  const names = limits.map(({ name }) => name)
  const removals = suggestRemovingOptions(findingLine, section, names, exceedsLimit)
  if (defaults.length === 0) return ['# Lower the variables that set inter and fall.', ...removals]

  return [
    ...createEdits(findingLine).addAfter(section, `default-server ${defaults.join(' ')}`),
    ...removals,
  ]
}
