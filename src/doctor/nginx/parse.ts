// Recognises and parses nginx configurations for doctor. A refusal is an error for which nginx
// would reject the file. A fragment is a file meant to be included in a `stream` or `http` block.

import type { Reader, Siblings, SourceFile } from '../analyzer.js'
import { checkNesting, InputLimitError, limits } from '../limits.js'
import { checkCount } from '../proxy/limits.js'
import type { ProxyConfigError } from '../proxy/rule.js'
import { checkDirectives } from './check-directives.js'
import {
  type Block,
  type Directive,
  findBlockDirectives,
  findDirectives,
  type NginxConfig,
} from './config.js'
import { type Token, tokenizeNginx } from './tokens.js'

const maxReportedErrors = 20

const emptyBlock = (): Block => ({ directives: [], incomplete: false, repeats: false })

const isTemplate = ({ text }: SourceFile): boolean =>
  /\{\{|\{%|<%|%\{|^[ \t]*(\.\.\.|…|\$\{)/m.test(text)

/** Reads a file and those that it includes. Like nginx, it stops at the first syntax error. */
class Parser {
  refusal: ProxyConfigError | undefined
  private characters = 0
  private readonly siblings: Siblings

  constructor(siblings: Siblings) {
    this.siblings = siblings
  }

  /**
   * `parents` are the enclosing blocks. Each include adds `undefined`, to count as a nesting level.
   */
  read(file: SourceFile, parents: readonly (Directive | undefined)[], block: Block): void {
    this.characters += file.text.length
    if (this.characters > 4 * limits.fileBytes) {
      throw new InputLimitError('its includes are larger than 4 MiB')
    }

    const openBlocks: Directive[] = []
    let words: Token[] = []

    const recordError = (line: number, message: string, correction: string): void => {
      this.refusal ??= { at: { file: file.path, line }, message, correction: `# ${correction}` }
    }

    if (file.hasByteOrderMark) {
      recordError(1, 'The file starts with a byte order mark', 'Save the file as UTF-8 without it.')
    }

    for (const token of tokenizeNginx(file.text)) {
      if (this.refusal) return

      const currentBlock = openBlocks.at(-1)?.block ?? block
      const { kind, line } = token
      const [firstWord] = words
      if (kind === 'word') {
        words.push(token)
      } else if (kind === 'fault') {
        recordError(line, token.text, `Correct the quoting in line ${line}.`)
      } else if (kind === 'loop') {
        currentBlock.repeats = true
      } else if (kind === 'template') {
        this.markIncomplete(file, line, currentBlock)
      } else if (kind === '}' && firstWord) {
        break
      } else if (kind === '}') {
        if (!openBlocks.pop()) {
          recordError(line, '"}" closes no block', `Remove "}" from line ${line}.`)
        }
      } else if (!firstWord) {
        recordError(line, `"${kind}" follows no directive`, `Remove "${kind}" from line ${line}.`)
      } else {
        const directive: Directive = {
          name: firstWord.text,
          values: words.slice(1).map(({ text }) => text),
          at: { file: file.path, line: firstWord.line },
          endLine: words.at(-1)?.line ?? line,
          ...(kind === '{' && { block: emptyBlock() }),
        }

        words = []
        this.add(directive, file, [...parents, ...openBlocks], currentBlock)
        if (directive.block) checkNesting(parents.length + openBlocks.push(directive))
      }
    }

    const unterminatedWord = words.at(-1)
    const unclosedBlock = openBlocks.at(-1)
    if (unterminatedWord) {
      recordError(
        unterminatedWord.line,
        'A directive does not end with ";"',
        `End line ${unterminatedWord.line} with ";".`,
      )
    } else if (unclosedBlock) {
      recordError(
        unclosedBlock.at.line,
        `The block ${unclosedBlock.name} is not closed`,
        'Add "}" where the block ends.',
      )
    }
  }

  private markIncomplete(file: SourceFile, line: number, block: Block): void {
    if (!block.incomplete) this.siblings.skip(file, line, 'a template decides this line')
    block.incomplete = true
  }

  private add(
    directive: Directive,
    file: SourceFile,
    parents: readonly (Directive | undefined)[],
    block: Block,
  ): void {
    if (directive.name !== 'include' || directive.block) {
      const count = block.directives.push(directive)
      if (!/^(map|geo|types)$/.test(parents.findLast((parent) => parent)?.name ?? '')) {
        checkCount(count, 'directives in one block')
      }
      return
    }

    const pattern = directive.values[0] ?? ''
    // Skip these standard includes, which hold nothing about proxies.
    if (/(mime\.types|_params|modules[\w-]*\/\*\.conf)$/.test(pattern)) return

    checkNesting(parents.length + 1)
    const files = this.siblings.include(pattern, file, directive.at.line)
    if (files.length === 0) block.incomplete = true
    for (const includedFile of files) this.read(includedFile, [...parents, undefined], block)
  }
}

/** A fragment is for `stream` if its servers pass connections on without a `location`. */
const findStreamBlocks = (root: Block, isFragment: boolean): Block[] => {
  if (!isFragment) return findBlockDirectives(root, 'stream').map(({ block }) => block)

  const servers = findBlockDirectives(root, 'server').map(({ block }) => block)
  const isStream = (server: Block): boolean =>
    findDirectives(server, 'proxy_pass').length > 0 &&
    findDirectives(server, 'location').length === 0

  const hasApiPort = findBlockDirectives(root, 'upstream').some(
    ({ block }) =>
      block.directives.every(({ name }) => !/^(keepalive|ip_hash)/.test(name)) &&
      /:1?6443$/.test(findDirectives(block, 'server')[0]?.values[0] ?? ''),
  )

  const isStreamFragment =
    servers.length > 0
      ? servers.every(isStream)
      : hasApiPort && findBlockDirectives(root, 'upstream').length === 1
  return isStreamFragment ? [root] : []
}

const parse = (file: SourceFile, siblings: Siblings): NginxConfig | undefined => {
  const root = emptyBlock()
  const parser = new Parser(siblings)
  parser.read(file, [], root)

  const { refusal } = parser
  if (
    refusal &&
    siblings.files.some((candidate) => candidate.path === refusal.at.file && isTemplate(candidate))
  ) {
    return void siblings.skip(
      file,
      undefined,
      'it is a template that is valid only after it is filled in',
    )
  }

  const isFragment = !['stream', 'http', 'events'].some(
    (name) => findBlockDirectives(root, name).length > 0,
  )
  if (refusal) return { root: emptyBlock(), streams: [], isFragment, refusals: [refusal] }

  const config: NginxConfig = {
    root,
    streams: findStreamBlocks(root, isFragment),
    isFragment,
    refusals: [],
    apiNames: siblings.apiBackends,
  }

  const refusals = [...checkDirectives(config)]
  if (refusals.length > maxReportedErrors) {
    siblings.skip(file, undefined, `only the first ${maxReportedErrors} syntax errors are reported`)
  }

  return { ...config, refusals: refusals.slice(0, maxReportedErrors) }
}

const blockStartPattern =
  /(?:^|[;{}])[ \t]*(?:stream|http|events|server|upstream[ \t]+[^\s;]{1,200})\s{0,200}\{/m

const directivePattern =
  /\b(?:listen|proxy_pass|worker_connections|server|include)[ \t]+[^\s;=][^;\n]{0,200};/

/**
 * Requires a directive at the start, to exclude documents and scripts that quote a configuration.
 */
const recognises = ({ path, text }: SourceFile): boolean => {
  if (
    /\.(md|rst|adoc|html|sh|ya?ml|json|[cm]?[jt]s)$/.test(path) ||
    !directivePattern.test(text) ||
    !blockStartPattern.test(text)
  ) {
    return false
  }

  const firstLine =
    text.split('\n').find((line) => !/^\s*(#|$|\{[{%#]|<%|%\{|\.\.\.)/.test(line)) ?? ''
  return /^\s*(?:(?:stream|http|events|server|upstream \S+)\s*$|[a-z][a-z_\d]*(?:[ \t][^;{|<]*)?[;{])/.test(
    firstLine.slice(0, 400),
  )
}

export const nginxReader: Reader<NginxConfig> = { name: 'nginx', recognises, parse }
