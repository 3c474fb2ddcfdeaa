// Helpers for doctor's rules about haproxy backends that serve the Kubernetes API.

import type { Rule, Site, SourceFile } from '../../analyzer.js'
import { createEdits, type Located } from '../../correction.js'
import type { Mistake } from '../../finding.js'
import { defineRuleForEach } from '../../proxy/rule.js'
import { type ApiBackend, listApiBackends } from '../api-backends.js'
import { findOwnLines, type Section } from '../config.js'
import { haproxyReader } from '../parse.js'
import { parseServerOptions, type ServerOption } from '../servers.js'

/** Lists the API backends whose settings no template or condition can change. */
export const listCertainBackends = (site: Site): { file: SourceFile; backend: ApiBackend }[] =>
  site.read(haproxyReader).flatMap(({ file, config }) =>
    listApiBackends(config)
      .filter(({ isCertain }) => isCertain)
      .map((backend) => ({ file, backend })),
  )

/** Defines a rule that checks each API backend separately. */
export const defineBackendRule = (
  rule: Omit<Rule, 'check'>,
  check: (backend: ApiBackend, site: Site) => Mistake | undefined,
): Rule =>
  defineRuleForEach('haproxy', rule, listCertainBackends, ({ backend }, site) =>
    check(backend, site),
  )

/**
 * Builds a correction that gives a section a setting, such as `timeout connect 1s`. It never
 * changes `defaults`, on which other proxies depend.
 */
export const suggestSetting = (
  findingLine: Located,
  section: Section,
  keyword: string,
  value: string,
): string[] => {
  const existingLine = findOwnLines(section, ...keyword.split(' ')).at(-1)
  return existingLine
    ? createEdits(findingLine).replace(existingLine, `${keyword} ${value}`)
    : createEdits(findingLine).addAfter(section, `${keyword} ${value}`)
}

/**
 * Builds a correction that removes options from a section's servers, so that a `default-server`
 * line at its top takes effect.
 */
export const suggestRemovingOptions = (
  findingLine: Located,
  { lines }: Pick<Section, 'lines'>,
  names: readonly string[],
  shouldRemove: (option: ServerOption) => boolean = () => true,
): string[] =>
  lines.flatMap((line) => {
    const options = parseServerOptions(line).filter(
      (option) => names.includes(option.name) && shouldRemove(option),
    )
    const optionTexts = options.map(({ index, value }) =>
      line.raw.slice(index, index + (value === undefined ? 1 : 2)).join(' '),
    )

    return optionTexts.length > 0 ? createEdits(findingLine).removeWords(line, optionTexts) : []
  })
