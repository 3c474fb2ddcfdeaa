// Converts the user's etcd flags, which are strings, to the typed values of etcd's YAML
// configuration.

const unitsNs: Record<string, number> = {
  ns: 1,
  us: 1e3,
  µs: 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
}

const durationPart = /(\d*\.?\d+)(ns|us|µs|ms|s|m|h)/g

/** Fields of etcd's embed.Config whose type the value does not show. */
const stringFields =
  /^(auto-compaction-retention|.*distributed-tracing-(instance-id|service-name))$/
const listFields = /^(cipher-suites|log-outputs)$/

/**
 * The value of a flag as etcd's configuration file needs it. There, a duration is a number of
 * nanoseconds.
 */
export const toEtcdConfigValue = (
  flag: string,
  value: string,
): string | number | boolean | string[] => {
  if (stringFields.test(flag)) return value
  if (listFields.test(flag)) return value.split(',')
  if (/^(true|t|false|f)$/i.test(value)) return /^t/i.test(value)
  if (/^-?\d+$/.test(value)) return Number(value)
  if (value === '' || value.replace(durationPart, '') !== '') return value

  let nanoseconds = 0
  for (const [, count, unit = ''] of value.matchAll(durationPart)) {
    nanoseconds += Number(count) * (unitsNs[unit] ?? 0)
  }

  return Math.round(nanoseconds)
}
