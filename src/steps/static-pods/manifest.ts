import { parse } from 'yaml'
import { discardError } from '../../base/trace.js'

interface Probe {
  httpGet?: { host?: string; port?: string | number; path?: string; scheme?: string }
}

interface Container {
  image?: string
  command?: string[]
  args?: string[]
  ports?: { name?: string; containerPort?: number }[]
  livenessProbe?: Probe
  readinessProbe?: Probe
}

interface Pod {
  metadata?: { annotations?: Record<string, string> }
  spec?: { containers?: Container[]; volumes?: { name?: string; hostPath?: { path?: string } }[] }
}

/** A person can leave any text in the file. */
const parsed = (text: string): unknown => {
  try {
    return parse(text, { logLevel: 'error' })
  } catch (error) {
    discardError(error)
    return text
  }
}

const podOf = (text: string): Pod => (parsed(text) ?? {}) as Pod
const containerOf = (text: string): Container => podOf(text).spec?.containers?.[0] ?? {}
const listOf = <T>(value: T[] | undefined): T[] => (Array.isArray(value) ? value : [])

export const imageOf = (manifest: string): string | undefined => containerOf(manifest).image

export const annotationOf = (manifest: string, name: string): string | undefined =>
  podOf(manifest).metadata?.annotations?.[name]

export const hostPathOf = (manifest: string, volume: string): string | undefined =>
  listOf(podOf(manifest).spec?.volumes).find(({ name }) => name === volume)?.hostPath?.path

/** The program of a static pod, followed by its flags. */
export const commandOf = (manifest: string): string[] => {
  const { command, args } = containerOf(manifest)
  return [...listOf(command), ...listOf(args)].map(String)
}

/**
 * Such as `1.37`. Earlier versions of quorate gave the image of etcd a tag that is not its version,
 * and an annotation that is.
 */
export const minorOf = (manifest: string): string | undefined => {
  const version =
    annotationOf(manifest, 'quorate.dev/version') ?? String(imageOf(manifest)).split(':').at(-1)
  return /\d+\.\d+/.exec(String(version))?.[0]
}

/** The URL that the kubelet requests for this probe. */
export const probeUrl = (
  manifest: string,
  probe: 'livenessProbe' | 'readinessProbe',
): string | undefined => {
  const container = containerOf(manifest)
  const { host = '127.0.0.1', port, path = '/', scheme = 'HTTP' } = container[probe]?.httpGet ?? {}
  const number = listOf(container.ports).find(({ name }) => name === port)?.containerPort ?? port
  const url = `${String(scheme).toLowerCase()}://${host}:${number}${path}`

  return typeof number === 'number' && !/\s/.test(url) ? url : undefined
}

const nameIn = (item: unknown, index: number): string => {
  if (typeof item === 'string' && item.startsWith('--')) return item.split('=')[0] ?? item
  return String((item as { name?: unknown } | null)?.name ?? index)
}

/**
 * Each value of a document by its path. Flags and items with a name are found by that name, so
 * their order does not count.
 */
const settingsOf = (text: string): Map<string, string> => {
  const settings = new Map<string, string>()

  const visit = (value: unknown, path: string): void => {
    if (Array.isArray(value)) {
      for (const [i, item] of value.entries()) visit(item, `${path}/${nameIn(item, i)}`)
    } else if (value !== null && typeof value === 'object') {
      for (const [key, item] of Object.entries(value)) visit(item, `${path}/${key}`)
    } else {
      settings.set(path, `${settings.get(path) ?? ''}${JSON.stringify(value)}`)
    }
  }

  visit(parsed(text), '')
  return settings
}

/** Paths of the settings that differ between two documents. */
export const changedSettings = (from: string, to: string): string[] => {
  const [before, after] = [settingsOf(from), settingsOf(to)]
  return [...new Set([...before.keys(), ...after.keys()])].filter(
    (path) => before.get(path) !== after.get(path),
  )
}

/**
 * Paths of the settings that a person changed, and that the wanted version does not have in the
 * same way.
 */
export const lostSettings = (written: string, live: string, desired: string): string[] => {
  const differing = new Set(changedSettings(live, desired))
  return changedSettings(written, live).filter((path) => differing.has(path))
}

export const isFlag = (setting: string): boolean => /\/(command|args)\/--[^/]+$/.test(setting)
