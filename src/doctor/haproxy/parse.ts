// Parses haproxy.cfg, or a template of it, for doctor. Errors for which haproxy would reject the
// file are collected in `refusals`. A section that depends on a template or an unresolved `.if` is
// marked uncertain, so that rules skip it.

import { posix } from 'node:path'
import type { Reader, Siblings, SourceFile } from '../analyzer.js'
import { checkNesting } from '../limits.js'
import { checkCount } from '../proxy/limits.js'
import {
  classifyTemplateStatement,
  findVariableName,
  hasPlaceholder,
} from '../proxy/placeholder.js'
import { listLoadedFiles } from '../systemd/loaded-files.js'
import { checkLine } from './check-line.js'
import { checkSections } from './check-sections.js'
import { Conditions } from './conditions.js'
import {
  getInheritanceChain,
  type HaproxyConfig,
  isBackend,
  type Line,
  type Section,
} from './config.js'
import { getRemovalVersion, otherSections, proxySections, renamedKeywords } from './keywords.js'
import { replaceInlineStatements, TemplateBranches } from './template.js'
import { splitWords } from './tokens.js'

const maxSyntaxErrors = 20

/** Lines that no rule about the API depends on. */
const irrelevantLinePattern =
  /^(log|stats|maxconn|errorfile|description|acl|balance|capture|compression|option (\w*log\w*|forwardfor|http-\S+))\b/

/** Reads files one after the other, as haproxy does with several `-f`. */
class Parser {
  readonly config: HaproxyConfig = { global: [], sections: [], refusals: [], isFragment: true }
  private readonly environment = new Map<string, string>()
  private readonly conditions = new Conditions()
  private readonly namedDefaults = new Map<string, Section>()
  private defaults: Section | undefined
  private current: Section | 'global' | 'other' | undefined
  private readonly branches = new TemplateBranches()
  /** The branch of a template in which the current section begins. */
  private sectionBranch = 0
  private uncertainLineCount = 0
  private usesIndentation = false

  private readonly skip: (line: number, reason: string) => void

  constructor(skip: (line: number, reason: string) => void) {
    this.skip = skip
  }

  read(file: SourceFile): void {
    const texts = file.text.split('\n').map(replaceInlineStatements)
    const toPosition = (line: number) => ({ file: file.path, line })
    if (file.hasByteOrderMark) {
      this.addError(
        { at: toPosition(1) },
        'The file starts with a byte order mark',
        '# Save the file as UTF-8 without it.',
      )
    }

    for (const [index, text] of texts.entries()) {
      checkCount(this.config.refusals.length + this.uncertainLineCount, 'unknown lines')
      if (!/^\s*(#|$)/.test(text)) {
        this.readLine(text, {
          at: toPosition(index + 1),
          ...splitWords(text, this.environment),
        })
      }
    }

    const { unclosedLine } = this.conditions
    if (unclosedLine) {
      this.addError(
        { at: toPosition(unclosedLine) },
        '.if has no .endif',
        '# Add .endif where the block ends.',
      )
    }

    if (texts.at(-1) !== '' && !hasPlaceholder(file.text)) {
      this.addError(
        { at: toPosition(texts.length) },
        'The last line has no line break',
        '# Add a line break at the end of the file.',
        '2.3',
      )
    }
  }

  private addError(
    { at }: Pick<Line, 'at'>,
    message: string,
    correction: string,
    since?: string,
  ): void {
    this.config.refusals.push({ at, message, correction, since })
  }

  private markUncertain(line: Line, reason: string): void {
    this.uncertainLineCount++
    if (typeof this.current !== 'object') {
      this.skip(line.at.line, reason)
    } else if (!this.current.uncertain) {
      this.current.uncertain = true
      this.skip(line.at.line, `${reason}, so the section is left out`)
    }
  }

  private readLine(text: string, line: Line): void {
    const keyword = line.words[0] ?? ''
    const statement = classifyTemplateStatement(text.split(' #', 1)[0] ?? '')
    const hasBranchStatement = statement !== undefined && this.branches.read(text)
    checkNesting(this.branches.depth)
    if (statement === 'loop' && typeof this.current === 'object') this.current.repeats = true

    // A branch statement that is alone on its line affects only the lines that follow.
    const isBareBranch = hasBranchStatement && /^\s*(\{%|\{\{|<%|%\{)[^{<]*[}>]\s*$/.test(text)
    if (statement === 'other' && !isBareBranch) {
      this.markUncertain(line, 'a template decides this line')
    }
    if (statement || line.words.length === 0) return

    const opensSection = proxySections.has(keyword) || otherSections.has(keyword)
    const isInOtherBranch = this.branches.current !== this.sectionBranch
    if (isInOtherBranch && typeof this.current === 'object' && !opensSection) {
      // A conditional timeout is an unknown value, which leaves the other settings certain.
      const [currentKeyword, timeoutName] = renamedKeywords.get(keyword) ?? line.words
      if (currentKeyword === 'timeout' && timeoutName) {
        const words = ['timeout', timeoutName, `{{ ${this.branches.variable} }}`]
        this.readProxy({ ...line, words, raw: words }, this.current, true)
        return
      }

      if (keyword === 'server') {
        this.current.repeats = true
      } else if (!irrelevantLinePattern.test(line.words.join(' '))) {
        this.markUncertain(line, 'a template decides this line')
      }
    }

    if (/^\.[a-z]/.test(keyword)) {
      if (!this.conditions.read(line.words, line.at.line, this.environment)) {
        this.addError(line, `${keyword} has no .if`, '# Remove the line.')
      }
      return
    }

    if (this.conditions.active === false) return

    if (opensSection) {
      this.openSection(line)
    } else if (this.conditions.active === 'unknown') {
      this.markUncertain(line, 'a condition depends on the build or environment of haproxy')
    } else if (line.fault && !hasPlaceholder(text)) {
      this.addError(line, line.fault, `# Correct the quoting in line ${line.at.line}.`)
    } else if (this.current === undefined) {
      this.addError(line, 'The line is not in a section', `# Move or remove line ${line.at.line}.`)
    } else if (this.current === 'global') {
      this.readGlobal(line)
    } else if (this.current !== 'other') {
      this.readProxy(line, this.current, /^\s/.test(text))
    }
  }

  private openSection(line: Line): void {
    const [kind = '', name = '', ...rest] = line.words
    this.sectionBranch = this.branches.current
    if (kind === 'global' || kind === 'defaults') this.config.isFragment = false
    if (!proxySections.has(kind)) {
      this.current = kind === 'global' ? kind : 'other'
      return
    }

    const defaultsName = name === 'from' ? rest[0] : rest[0] === 'from' && rest[1]
    const implicitDefaults = kind === 'defaults' ? undefined : this.defaults
    const defaults = defaultsName ? this.namedDefaults.get(defaultsName) : implicitDefaults

    const section: Section = {
      kind,
      name,
      at: line.at,
      lines: [],
      defaults,
      uncertain: false,
      repeats: false,
      isOptional: this.sectionBranch > 0,
    }

    checkNesting(getInheritanceChain(section).length)
    this.current = section
    if (defaultsName && !defaults) {
      this.markUncertain(line, `the defaults ${defaultsName} are not in this file`)
    }
    if (this.conditions.active === 'unknown') {
      this.markUncertain(line, 'a condition depends on the build or environment of haproxy')
    }

    if (kind === 'defaults') {
      if (section.isOptional) this.markUncertain(line, 'a template decides this line')
      this.defaults = section
      this.namedDefaults.set(name, section)
      return
    }

    checkCount(this.config.sections.push(section), 'sections')
    if (name === '') this.addError(line, `${kind} needs a name`, `${kind} NAME`)

    // Before 1.6, an address could follow the name.
    if (kind !== 'backend' && rest[0]?.includes(':')) {
      section.lines.push({ ...line, words: ['bind', rest[0]], raw: ['bind', rest[0]] })
    }
  }

  private readGlobal(line: Line): void {
    const [keyword = '', name = '', value = ''] = line.words
    this.config.global.push(line)

    const setsVariable =
      keyword === 'setenv' || (keyword === 'presetenv' && !this.environment.has(name))
    // Limit the length, because variables that refer to each other can double it on every line.
    if (setsVariable && value.length < 1000) this.environment.set(name, value)

    if (keyword === 'nbproc') {
      this.addError(
        line,
        'nbproc no longer exists',
        `# Remove line ${line.at.line}.`,
        getRemovalVersion(keyword),
      )
    }

    if (['mode', 'timeout', 'option', 'retries', 'bind', 'server', 'balance'].includes(keyword)) {
      this.addError(
        line,
        `${keyword} cannot be in the global section`,
        `# Move line ${line.at.line} to the section of a proxy or to defaults.`,
      )
    }
  }

  private readProxy(line: Line, section: Section, isIndented: boolean): void {
    const keyword = line.words[0] ?? ''
    const since = getRemovalVersion(keyword)
    const replacement = renamedKeywords.get(keyword)
    const updatedLine = replacement
      ? {
          ...line,
          words: [...replacement, ...line.words.slice(1)],
          raw: [...replacement, ...line.raw.slice(1)],
        }
      : line

    checkCount(section.lines.push(updatedLine), 'lines in one section')
    this.usesIndentation ||= isIndented
    if (since) {
      this.addError(
        line,
        `${keyword} no longer exists`,
        replacement ? updatedLine.raw.join(' ') : `# Replace or remove line ${line.at.line}.`,
        since,
      )

      return
    }

    const verdict = checkLine(line, section.kind)
    if (verdict && 'unknown' in verdict) {
      this.uncertainLineCount++
      this.skip(line.at.line, `the keyword ${verdict.unknown} is unknown`)
      // The keyword probably opens a type of section from a later haproxy version.
      if (this.usesIndentation && !isIndented && verdict.unknown === keyword) this.current = 'other'
    } else if (verdict) {
      this.config.refusals.push({ at: line.at, ...verdict })
    } else if (
      /^(timeout|mode|option|retries|server|default-server|bind|http-check)$/.test(keyword) &&
      line.words.some(hasPlaceholder)
    ) {
      // No rule needs more of a host's address than whose it is.
      const word = line.words.find((text) => hasPlaceholder(text) && !text.includes('.ansible_'))
      if (word)
        this.skip(line.at.line, `the value of ${findVariableName(word) ?? 'a variable'} is unknown`)
    }
  }
}

const headerPattern =
  /^[ \t]*(?:(?:frontend|backend|listen)[ \t]+[^\s;]|(?:global|defaults)(?:[ \t]*\r?$|[ \t]+[#\w]))/m

const directivePattern =
  /^[ \t]*(?:bind|server|mode|timeout|default_backend|maxconn|log|option|stats|daemon)\b[^;{#\n]*(?:$|#|\{[{ ])/m

/** Requires a section at the start, to exclude documents and scripts that quote a configuration. */
const recognises = ({ path, text }: SourceFile): boolean => {
  if (!headerPattern.test(text) || !directivePattern.test(text)) return false

  const firstLine =
    text
      .split('\n')
      .find((line) => !/^\s*(#|$|\.[a-z])/.test(line) && !classifyTemplateStatement(line)) ?? ''
  const keyword = firstLine.trim().split(/\s/, 1)[0] ?? ''

  if (
    /\.(md|rst|adoc|html|sh|ya?ml)$/.test(path) ||
    firstLine.split('#', 1)[0]?.trimEnd().endsWith(';')
  ) {
    return false
  }

  return (
    proxySections.has(keyword) ||
    otherSections.has(keyword) ||
    /^haproxy[^/]*\.(cfg|conf)$/.test(posix.basename(path))
  )
}

/** The haproxy.cfg that is read before a file in a directory such as `conf.d`. */
const findMainFile = (file: SourceFile, siblings: Siblings): SourceFile | undefined => {
  const directory = posix.dirname(file.path)
  return directory.endsWith('.d')
    ? siblings.files.find(({ path }) => path === posix.join(directory, '../haproxy.cfg'))
    : undefined
}

/** The files that haproxy reads before and after this one. */
const findOtherParts = (
  file: SourceFile,
  siblings: Siblings,
): { before: SourceFile[]; after: SourceFile[] } => {
  const loaded = listLoadedFiles(siblings.files).find(({ files }) => files.includes(file))?.files
  const mainFile = findMainFile(file, siblings)
  const parts = loaded ?? (mainFile ? [mainFile, file] : [file])
  const index = parts.indexOf(file)

  return { before: parts.slice(0, index), after: parts.slice(index + 1) }
}

const parse = (file: SourceFile, siblings: Siblings): HaproxyConfig | undefined => {
  // Earlier files are read only for their settings. Their own parse reports their skipped lines.
  let reportsSkips = false
  const parser = new Parser((line, reason) => reportsSkips && siblings.skip(file, line, reason))
  const { before, after } = findOtherParts(file, siblings)
  for (const part of before) parser.read(part)
  reportsSkips = true
  parser.read(file)

  const { config } = parser
  const dropInFiles = siblings.files.filter(
    (other) => other !== file && posix.dirname(other.path).endsWith('.d'),
  )
  const isPart = config.isFragment || before.length > 0 || !config.sections.some(isBackend)

  const isElsewhere = (name: string): boolean =>
    isPart || [...dropInFiles, ...after].some(({ text }) => text.includes(name))

  const refusals = [...config.refusals, ...checkSections(config, isElsewhere)].filter(
    ({ at }) => at.file === file.path,
  )
  if (refusals.length > maxSyntaxErrors) {
    siblings.skip(file, undefined, `only the first ${maxSyntaxErrors} syntax errors are reported`)
  }

  const sections = config.sections.filter(
    (section) => section.at.file === file.path || !isBackend(section),
  )

  return {
    ...config,
    apiNames: siblings.apiBackends,
    sections,
    refusals: refusals.slice(0, maxSyntaxErrors),
  }
}

export const haproxyReader: Reader<HaproxyConfig> = { name: 'haproxy', recognises, parse }
