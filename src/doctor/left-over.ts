import type { SourceFile } from './program.js'
import { programs, rules } from './programs.js'
import { ignoredIn, namesRule } from './silence.js'
import { nameOf, type OpenSite, type Unexamined } from './site.js'

const unsupported: Readonly<Record<string, (file: SourceFile) => boolean>> = {
  Envoy: ({ text }) => /^[ \t{]*"?static_resources"? *:/m.test(text),
  Traefik: ({ text }) =>
    /^(\[?entryPoints\b|\[(tcp|http)\.(routers|services)|(tcp|http):\s{1,80}(routers|services):)/m.test(
      text,
    ),
  Caddy: ({ path, text }) =>
    /(^|\/)Caddyfile[^/]*$/.test(path) || /^[ \t]*(layer4 \{|reverse_proxy [^;\n]*$)/m.test(text),
}

/** The files that were read, but do not count as examined. */
export const gapsIn = (site: OpenSite): Map<SourceFile, Unexamined> => {
  const hidden = [...site.examined.keys()].flatMap((file) =>
    file.origin?.hiddenFrom
      ? { file, reason: `a template hides a part of it, from line ${file.origin.hiddenFrom} on` }
      : [],
  )

  const all = [...hidden, ...programs.flatMap((program) => [...(program.gaps?.(site) ?? [])])]
  const placeOf = (file: SourceFile): string =>
    `${nameOf(file)}${file.origin && file.origin.line > 1 ? `:${file.origin.line}` : ''}`

  return new Map(
    all.map(({ file, reason }) => [file, { what: placeOf(file), reason, isPartial: true }]),
  )
}

/**
 * Files that no reader knows, and comments that silence nothing. A live host has many files that
 * only serve as evidence.
 */
export const leftOverIn = (site: OpenSite): { unexamined: Unexamined[]; unrelated: number } => {
  const live = new Set<string | undefined>(
    site.discovery.hosts.filter((host) => host.live).map((host) => host.name),
  )
  const outerPaths = new Set(site.files.map(({ origin }) => origin?.path))
  let unrelated = site.discovery.unrelated ?? 0

  const unexamined = site.files.flatMap((file) => {
    const what = nameOf(file)
    if (site.recognised.has(file)) {
      return ignoredIn(file.text)
        .filter((pattern) => !rules.some(({ id }) => namesRule(pattern, id)))
        .map((pattern) => ({ what, reason: `a comment ignores ${pattern}, which is no rule` }))
    }

    if (live.has(file.host) || (file.origin && file.origin.path !== file.path)) return []

    const program = Object.keys(unsupported).find((name) => unsupported[name]?.(file))
    if (program) return [{ what, reason: `${program} is not supported` }]

    if (file.isFound && !outerPaths.has(file.path)) unrelated++
    return file.isFound ? [] : [{ what, reason: 'doctor has no rules for this kind of file' }]
  })

  return { unexamined, unrelated }
}
