// The first stage of loading a cluster file: from its text to plain values, with their positions.

import {
  type Document,
  isScalar,
  LineCounter,
  parseAllDocuments,
  visit,
  type YAMLError,
} from 'yaml'
import { inputLimits } from '../base/input-limits.js'
import { type Position, type Problem, problem } from '../model/problem.js'
import type { FieldPath, Finding } from './finding.js'
import { findPasteArtifact } from './pasted-text.js'
import { createLocator, positionAt } from './positions.js'
import { mayHoldSecret } from './redact.js'

export interface ParsedYaml {
  content: unknown
  locate(finding: Finding): Problem
  /** A number or a boolean as the file spells it, such as 0640. */
  getSpelling(path: FieldPath): unknown
}

type GetPosition = (offset: number) => Position

/** The check of the library for equal keys takes quadratic time. */
const parseOptions = {
  prettyErrors: false,
  logLevel: 'error',
  uniqueKeys: false,
  merge: true,
  version: '1.2',
} as const

/**
 * A syntax error and its position. An unclosed quote is reported where it opens, not at the end of
 * the file, where parsing stopped.
 */
const locateSyntaxError = (error: YAMLError, doc: Document): { reason: string; offset: number } => {
  const [end] = error.pos
  if (error.code !== 'MISSING_CHAR' || !error.message.includes('quote')) {
    return { reason: error.message, offset: end }
  }

  let offset = end
  visit(doc, {
    Scalar: (_, node) => {
      if (!node.type?.startsWith('QUOTE') || !node.range) return

      const [nodeStart, , nodeEnd] = node.range
      if (nodeStart <= end && end <= nodeEnd) offset = nodeStart
    },
  })

  return {
    reason: offset === end ? error.message : 'the quote that opens here is never closed',
    offset,
  }
}

/** Most syntax errors are consequences of the first one, so only the first is reported. */
const findSyntaxProblem = (doc: Document, text: string, getPosition: GetPosition): Problem[] =>
  doc.errors.slice(0, 1).map((error) => {
    const { reason, offset } = locateSyntaxError(error, doc)
    const at = getPosition(offset)

    // Parser messages quote the input, so show only the error code if the line may hold a secret.
    const isSecret = reason === error.message && mayHoldSecret(text.split('\n'), at.line)
    const shownReason = isSecret ? error.code.toLowerCase().replaceAll('_', ' ') : reason

    return problem('invalid-yaml', { reason: shownReason }, { at })
  })

const findDuplicateKeys = (doc: Document, getPosition: GetPosition): Problem[] => {
  const problems: Problem[] = []
  visit(doc, {
    Map: (_, { items }) => {
      const seen = new Set<unknown>()
      for (const key of items.map((item) => item.key).filter(isScalar)) {
        if (seen.has(key.value)) {
          problems.push(problem('duplicate-field', {}, { at: getPosition(key.range?.[0] ?? 0) }))
        }
        seen.add(key.value)
      }
    },
  })

  return problems
}

/** The parser would drop the tag and keep its argument. Its name can be the start of a password. */
const findUnknownTags = ({ warnings }: Document, getPosition: GetPosition): Problem[] =>
  warnings
    .filter(({ code }) => code === 'TAG_RESOLVE_FAILED')
    .map(({ pos: [offset] }) =>
      problem(
        'pasted-text',
        {
          found: 'a YAML tag, which quorate does not evaluate',
          fix: 'write the value itself, in quotes if it begins with !',
        },
        { at: getPosition(offset) },
      ),
    )

/** Tools that join YAML files leave a last `---`, with nothing after it. */
const isBlank = ({ contents, errors }: Document): boolean =>
  errors.length === 0 && (contents === null || (isScalar(contents) && contents.source === ''))

const toAliasProblem = (error: Error, text: string, getPosition: GetPosition): Problem => {
  // The message ends with the name of an alias, which can be a password that begins with *.
  const [message = '', alias] = error.message.split(': ')
  const reason = message.startsWith('Excessive alias count')
    ? `its anchors are used more often than the limit of ${inputLimits.aliases} times`
    : message

  return problem(
    'invalid-yaml',
    { reason },
    { at: getPosition(alias ? text.indexOf(`*${alias}`) : 0) },
  )
}

/** A value can come from an anchor or a merge key, so this reads the file again, with text only. */
const createSpellingReader = (text: string): ParsedYaml['getSpelling'] => {
  let spelled: unknown

  return (path) => {
    spelled ??= parseAllDocuments(text, { ...parseOptions, schema: 'failsafe' })[0]?.toJS({
      maxAliasCount: inputLimits.aliases,
    })
    return path.reduce((parent, key) => (parent as Record<string, unknown>)?.[key], spelled)
  }
}

export const parseClusterYaml = (
  text: string,
  file: string,
): ParsedYaml | { problems: Problem[] } => {
  const lines = new LineCounter()
  const getPosition: GetPosition = (offset) => positionAt(lines, file, offset)
  const [doc, ...laterDocs] = parseAllDocuments(text, { ...parseOptions, lineCounter: lines })

  const pasteArtifact = findPasteArtifact(text)
  if (pasteArtifact) {
    const data = { found: pasteArtifact.found, fix: pasteArtifact.fix }
    return { problems: [problem('pasted-text', data, { at: getPosition(pasteArtifact.offset) })] }
  }

  if (!doc || [doc, ...laterDocs].every(isBlank)) {
    return { problems: [problem('empty-cluster-file', { file }, { at: getPosition(0) })] }
  }

  const secondDoc = laterDocs.find((laterDoc) => !isBlank(laterDoc))
  const problems = [
    ...findSyntaxProblem(doc, text, getPosition),
    ...findDuplicateKeys(doc, getPosition),
    ...findUnknownTags(doc, getPosition),
    ...(secondDoc
      ? [problem('multiple-documents', {}, { at: getPosition(secondDoc.range[0]) })]
      : []),
  ]
  if (problems.length > 0) return { problems }

  try {
    const content: unknown = doc.toJS({ maxAliasCount: inputLimits.aliases })
    return {
      content,
      locate: createLocator(doc, lines, file),
      getSpelling: createSpellingReader(text),
    }
  } catch (error) {
    return { problems: [toAliasProblem(error as Error, text, getPosition)] }
  }
}
