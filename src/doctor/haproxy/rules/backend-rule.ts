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

/** A rule that looks at one backend for the API at a time. */
export const backendRule = (
  rule: Omit<Rule, 'check'>,
  check: (backend: ApiBackend, site: Site) => Mistake | undefined,
): Rule =>
  ruleForEach('haproxy', rule, certainBackends, ({ backend }, site) => check(backend, site))

/**
 * Gives a section a setting, such as `timeout connect 1s`. It never changes `defaults`, on which
 * other proxies depend.
 */
export const withSetting = (
  home: Located,
  section: Section,
  keyword: string,
  value: string,
): string[] => {
  const own = ownLines(section, ...keyword.split(' ')).at(-1)
  return own
    ? editsOf(home).replace(own, `${keyword} ${value}`)
    : editsOf(home).addAfter(section, `${keyword} ${value}`)
}

/**
 * Removes options from the servers of a section, so that a `default-server` at its top decides
 * them.
 */
export const withoutOptions = (
  home: Located,
  { lines }: Pick<Section, 'lines'>,
  names: readonly string[],
  shouldRemove: (option: ServerOption) => boolean = () => true,
): string[] =>
  lines.flatMap((line) => {
    const found = optionsOn(line).filter(
      (option) => names.includes(option.name) && shouldRemove(option),
    )
    const written = found.map(({ index, value }) =>
      line.raw.slice(index, index + (value === undefined ? 1 : 2)).join(' '),
    )

    return written.length > 0 ? editsOf(home).removeWords(line, written) : []
  })
