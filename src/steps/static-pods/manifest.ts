// Reads values from static pod manifests, and compares YAML documents setting by setting.

import { parse } from 'yaml'
import { discardError } from '../../base/trace.js'
import type { Container } from '../../client/kubernetes-container.js'
import type { Pod } from '../../client/kubernetes-pod.js'

/** Returns invalid YAML as plain text, because a manual edit can leave anything in the file. */
const parseLeniently = (text: string): unknown => {
  try {
    return parse(text, { logLevel: 'error' })
  } catch (error) {
    discardError(error)
    return text
  }
}

const parsePod = (text: string): Partial<Pod> => (parseLeniently(text) ?? {}) as Partial<Pod>
const parseContainer = (text: string): Container => parsePod(text).spec?.containers?.[0] ?? {}
const toArray = <T>(value: T[] | undefined): T[] => (Array.isArray(value) ? value : [])

export const getManifestImage = (manifest: string): string | undefined =>
  parseContainer(manifest).image

export const getManifestAnnotation = (manifest: string, name: string): string | undefined =>
  parsePod(manifest).metadata?.annotations?.[name]

export const getManifestHostPath = (manifest: string, volume: string): string | undefined =>
  toArray(parsePod(manifest).spec?.volumes).find(({ name }) => name === volume)?.hostPath?.path

/** The binary of a static pod, followed by its flags. */
export const getManifestCommand = (manifest: string): string[] => {
  const { command, args } = parseContainer(manifest)
  return [...toArray(command), ...toArray(args)].map(String)
}

/**
 * The component's minor version, such as `1.37`. Earlier versions of quorate put the etcd version
 * in an annotation, and not in the image tag.
 */
export const getManifestMinorVersion = (manifest: string): string | undefined => {
  const version =
    getManifestAnnotation(manifest, 'quorate.dev/version') ??
    String(getManifestImage(manifest)).split(':').at(-1)
  return /\d+\.\d+/.exec(String(version))?.[0]
}

/** The URL that the kubelet requests for this probe. */
export const getManifestProbeUrl = (
  manifest: string,
  probe: 'livenessProbe' | 'readinessProbe',
): string | undefined => {
  const container = parseContainer(manifest)
  const { host = '127.0.0.1', port, path = '/', scheme = 'HTTP' } = container[probe]?.httpGet ?? {}
  const portNumber =
    toArray(container.ports).find(({ name }) => name === port)?.containerPort ?? port
  const url = `${String(scheme).toLowerCase()}://${host}:${portNumber}${path}`

  return typeof portNumber === 'number' && !/\s/.test(url) ? url : undefined
}

const getItemKey = (item: unknown, index: number): string => {
  if (typeof item === 'string' && item.startsWith('--')) return item.split('=')[0] ?? item
  return String((item as { name?: unknown } | null)?.name ?? index)
}

/**
 * Maps the path of each value in a YAML document to that value. Flags and named list items are
 * keyed by name, so their order does not matter.
 */
const flattenSettings = (text: string): Map<string, string> => {
  const settings = new Map<string, string>()

  const visit = (value: unknown, path: string): void => {
    if (Array.isArray(value)) {
      for (const [i, item] of value.entries()) visit(item, `${path}/${getItemKey(item, i)}`)
    } else if (value !== null && typeof value === 'object') {
      for (const [key, item] of Object.entries(value)) visit(item, `${path}/${key}`)
    } else {
      settings.set(path, `${settings.get(path) ?? ''}${JSON.stringify(value)}`)
    }
  }

  visit(parseLeniently(text), '')
  return settings
}

/** Paths of the settings that differ between two documents. */
export const listChangedSettings = (from: string, to: string): string[] => {
  if (from === to) return []

  const before = flattenSettings(from)
  const after = flattenSettings(to)
  const paths = new Set([...before.keys(), ...after.keys()])

  return [...paths].filter((path) => before.get(path) !== after.get(path))
}

/** Paths of the manually edited settings that the desired version would overwrite. */
export const listLostSettings = (written: string, live: string, desired: string): string[] => {
  const differingPaths = new Set(listChangedSettings(live, desired))
  return listChangedSettings(written, live).filter((path) => differingPaths.has(path))
}

export const isFlagSetting = (setting: string): boolean =>
  /\/(command|args)\/--[^/]+$/.test(setting)
