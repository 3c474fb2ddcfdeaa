import { editsOf, type Located } from '../../correction.js'
import type { Mistake } from '../../finding.js'
import type { Rule, Site, SourceFile } from '../../program.js'
import { ruleForEach } from '../../proxy/rule.js'
import { type ApiBackend, apiBackendsOf } from '../api-backends.js'
import { ownLines, type Section } from '../config.js'
import { haproxyReader } from '../parse.js'
import { optionsOn, type ServerOption } from '../servers.js'

export const certainBackends = (site: Site): { file: SourceFile; backend: ApiBackend }[] =>
  site.read(haproxyReader).flatMap(({ file, config }) =>
    apiBackendsOf(config)
      .filter(({ isCertain }) => isCertain)
      .map((backend) => ({ file, backend })),
  )

/** Defines a rule that checks each API backend separately. */
export const backendRule = (
  rule: Omit<Rule, 'check'>,
  check: (backend: ApiBackend, site: Site) => Mistake | undefined,
): Rule =>
  ruleForEach('haproxy', rule, certainBackends, ({ backend }, site) => check(backend, site))

/**
 * Builds a correction that gives a section a setting, such as `timeout connect 1s`. It never
 * changes `defaults`, on which other proxies depend.
 */
export const withSetting = (
  findingLine: Located,
  section: Section,
  keyword: string,
  value: string,
): string[] => {
  const existingLine = ownLines(section, ...keyword.split(' ')).at(-1)
  return existingLine
    ? editsOf(findingLine).replace(existingLine, `${keyword} ${value}`)
    : editsOf(findingLine).addAfter(section, `${keyword} ${value}`)
}

/**
 * Builds a correction that removes options from a section's servers, so that a `default-server`
 * line at its top takes effect.
 */
export const withoutOptions = (
  findingLine: Located,
  { lines }: Pick<Section, 'lines'>,
  names: readonly string[],
  shouldRemove: (option: ServerOption) => boolean = () => true,
): string[] =>
  lines.flatMap((line) => {
    const options = optionsOn(line).filter(
      (option) => names.includes(option.name) && shouldRemove(option),
    )
    const optionTexts = options.map(({ index, value }) =>
      line.raw.slice(index, index + (value === undefined ? 1 : 2)).join(' '),
    )

    return optionTexts.length > 0 ? editsOf(findingLine).removeWords(line, optionTexts) : []
  })
