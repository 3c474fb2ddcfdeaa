import type { Mistake } from '../../finding.js'
import type { Rule, Site, SourceFile } from '../../program.js'
import { editsOf, type Located } from '../../proxy/correction.js'
import { type ApiBackend, apiBackendsOf } from '../api-backends.js'
import { type Line, ownLines, type Section } from '../config.js'
import { haproxyReader } from '../parse.js'
import { lineWithout, optionsOn } from '../servers.js'

export const certainBackends = (site: Site): { file: SourceFile; backend: ApiBackend }[] =>
  site.read(haproxyReader).flatMap(({ file, config }) =>
    apiBackendsOf(config)
      .filter(({ isCertain }) => isCertain)
      .map((backend) => ({ file, backend })),
  )

/** A rule that looks at one backend for the API at a time. */
export const backendRule = (rule: Omit<Rule, 'check'>, check: (backend: ApiBackend) => Mistake | undefined): Rule => ({
  id: `haproxy/${rule.id}`,
  title: rule.title,
  explanation: rule.explanation,
  check: (site) =>
    certainBackends(site).flatMap(({ file, backend }) => {
      const mistake = check(backend)
      return mistake ? [{ host: file.host, ...mistake }] : []
    }),
})

/** Gives a section a setting, such as `timeout connect 1s`. It never changes `defaults`, on which other proxies depend. */
export const withSetting = (home: Located, section: Section, keyword: string, value: string): string[] => {
  const own = ownLines(section, ...keyword.split(' ')).at(-1)
  return own ? editsOf(home).replace(own, `${keyword} ${value}`) : editsOf(home).addAfter(section, `${keyword} ${value}`)
}

/** Removes options from the servers of a section, so that a `default-server` at its top decides them. */
export const withoutOptions = (home: Located, section: Section, names: readonly string[]): string[] =>
  section.lines
    .filter((line: Line) => optionsOn(line).some(({ name }) => names.includes(name)))
    .flatMap((line) => {
      const rest = lineWithout(line, names)
      return rest === 'default-server' ? editsOf(home).remove(line) : editsOf(home).replace(line, rest)
    })
