// Lists the input that doctor could not check, so that a report without findings is not mistaken
// for a complete one.

import { type SourceFile, toSourceLine } from './analyzer.js'
import { analyzers, rules } from './analyzers.js'
import { matchesRule, parseIgnoreComments } from './silence.js'
import { formatSourceLine, formatSourceName, type OpenSite, type Unexamined } from './site.js'
import { describeUndecided } from './unknown-values.js'
import { findUnsupportedFormat, listUnsupportedFiles } from './unsupported-files.js'

const unsupportedProxies: Readonly<Record<string, (file: SourceFile) => boolean>> = {
  Envoy: ({ text }) => /^[ \t{]*"?static_resources"? *:/m.test(text),
  Traefik: ({ text }) =>
    /^(\[?entryPoints\b|\[(tcp|http)\.(routers|services)|(tcp|http):\s{1,80}(routers|services):)/m.test(
      text,
    ),
  Caddy: ({ path, text }) =>
    /(^|\/)Caddyfile[^/]*$/.test(path) || /^[ \t]*(layer4 \{|reverse_proxy [^;\n]*$)/m.test(text),
}

/** Finds the files that were read, but could be checked only in part. */
export const findCoverageGaps = (site: OpenSite): Map<SourceFile, Unexamined> => {
  const templateGaps = [...site.examined.keys()].flatMap((file) =>
    file.origin?.hiddenFrom
      ? {
          file,
          reason: `a template hides a part of it, from line ${toSourceLine(file, file.origin.hiddenFrom)} on`,
        }
      : [],
  )

  const gaps = [
    ...templateGaps,
    ...analyzers.flatMap((analyzer) => [...(analyzer.gaps?.(site) ?? [])]),
  ]
  const formatLocation = (file: SourceFile): string =>
    `${formatSourceLine(file, undefined)}${file.origin && file.origin.line > 1 ? `:${file.origin.line}` : ''}`

  return new Map(
    gaps.map(({ file, reason }) => [
      file,
      { what: formatLocation(file), reason: reason + describeUndecided(file), isPartial: true },
    ]),
  )
}

/**
 * Finds files that no reader recognises, and ignore comments that match no rule. Unrecognised files
 * on live hosts are not reported, because many are collected only as evidence.
 */
export const findUnrecognisedInput = (
  site: OpenSite,
  followedFiles: readonly SourceFile[],
): { unexamined: Unexamined[]; unrelated: number } => {
  const liveHosts = new Set<string | undefined>(
    site.discovery.hosts.filter((host) => host.live).map((host) => host.name),
  )
  const outerPaths = new Set(site.files.map(({ origin }) => origin?.path))
  const usedPaths = new Set([...site.ansiblePaths, ...followedFiles.map(({ path }) => path)])
  let unrelated = site.discovery.unrelated ?? 0

  const unexamined = site.files.flatMap((file) => {
    const fileName = formatSourceName(file)
    if (site.recognised.has(file)) {
      return parseIgnoreComments(file.text)
        .filter((pattern) => !rules.some(({ id }) => matchesRule(pattern, id)))
        .map((pattern) => ({
          what: fileName,
          reason: `a comment ignores ${pattern}, which is not a rule`,
        }))
    }

    if (liveHosts.has(file.host) || (file.origin && file.origin.path !== file.path)) return []

    if (usedPaths.has(file.path) || findUnsupportedFormat(file)) return []

    const proxyName = Object.keys(unsupportedProxies).find((name) =>
      unsupportedProxies[name]?.(file),
    )
    if (proxyName) return [{ what: fileName, reason: `${proxyName} is not supported` }]

    if (file.isFound && !outerPaths.has(file.path)) unrelated++
    return file.isFound
      ? []
      : [{ what: fileName, reason: 'doctor has no rules for this kind of file' }]
  })

  return { unexamined: [...unexamined, ...listUnsupportedFiles(site.outerFiles)], unrelated }
}
