import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { diagnoseDiscovery } from '../../../src/doctor/diagnose.js'

export const fixtures = join(import.meta.dirname, '../../fixtures/doctor')

/**
 * Reads a valid sample file and applies `edits`: pairs of a pattern, which must match, and its
 * replacement.
 */
export const sample = (name: string, ...edits: (string | RegExp)[]) => {
  let text = readFileSync(join(fixtures, name), 'utf8')
  for (let i = 0; i < edits.length; i += 2) {
    const edited = text.replace(edits[i], () => String(edits[i + 1]))
    if (edited === text) throw new Error(`${name} lacks ${edits[i]}`)
    text = edited
  }

  return { path: basename(name), text }
}

type Files = { path: string; text: string }[]

export const diagnose = (hosts: Files | Record<string, Files>, ignore: string[] = []) =>
  diagnoseDiscovery(
    {
      hosts: Object.entries(Array.isArray(hosts) ? { '': hosts } : hosts).map(([name, files]) => ({
        name,
        files,
      })),
      unexamined: [],
    },
    ignore,
  )

/** Each finding as `SEVERITY RULE [HOST:]LINE`. */
export const summarizeDiagnosis = (hosts: Files | Record<string, Files>): string[] =>
  diagnose(hosts).findings.map(
    ({ severity, rule, host, at }) => `${severity} ${rule} ${host ? `${host}:` : ''}${at?.line}`,
  )
