// Damaged input for parsers. A run is short and seeded; QUORATE_FUZZ_SECONDS searches each parser for
// that long, and QUORATE_FUZZ_SEED chooses other inputs.

import { createContext, Script } from 'node:vm'
import fc from 'fast-check'

const seconds = Number(process.env.QUORATE_FUZZ_SECONDS ?? 0)

/** The last argument of `it`. */
export const fuzzTimeoutMs = (seconds + 120) * 1000

export const fuzzSettings = (numRuns: number) => ({
  seed: Number(process.env.QUORATE_FUZZ_SEED ?? 1),
  ...(seconds > 0
    ? { numRuns: Number.MAX_SAFE_INTEGER, interruptAfterTimeLimit: seconds * 1000 }
    : { numRuns }),
})

const context = createContext()
const call = new Script('work()')

/** Throws if `work` hangs. The timeout of a test cannot end a loop or a regular expression. */
export const withoutHanging = <T>(work: () => T): T => {
  context.work = work
  return call.runInContext(context, { timeout: 30_000 })
}

const specialPieces = [
  ...'{}[]"\'\\#!;$=,:*&@-/%. \t\n\r\0\x1b\u00a0\u201c\u202e\ufeff',
  ...['\\\n', '---\n', '*tls', '&tls ', '<<: ', '!!binary ', 'include *\n', '{{', '{%'],
  ...[
    '__proto__',
    'constructor',
    'null',
    '[]',
    '{}',
    'true',
    '-1',
    '0',
    '1e999',
    '9'.repeat(30),
    '',
  ],
]

/** Damages one of the texts in a few words, so that most of it still reaches the code behind the parser. */
export const damageWith = (texts: readonly string[]) => {
  const piece = fc.oneof(
    fc.constantFrom(...specialPieces),
    fc.string({ unit: 'binary', maxLength: 8 }),
    fc.constantFrom(...new Set(texts.flatMap((text) => text.split(/(?<=\n)|(?= )/)))),
  )
  // A long run of one character finds deep recursion, and patterns that backtrack.
  const run = fc.constantFrom(...specialPieces).map((text) => text.slice(0, 2).repeat(5000))
  const edit = fc.record({
    at: fc.nat(),
    count: fc.constantFrom(0, 1, 1, 2, 5, 40),
    piece: fc.oneof({ weight: 30, arbitrary: piece }, { weight: 1, arbitrary: run }),
  })

  return fc.array(edit, { minLength: 1, maxLength: 6 }).map((edits) => (text: string) => {
    const words = text.split(/(?=[\s=,:])|(?<=[\s=,:])/)
    for (const { at, count, piece } of edits) words.splice(at % (words.length + 1), count, piece)
    return words.join('')
  })
}

export const damagedText = (texts: readonly string[]) =>
  fc.tuple(fc.constantFrom(...texts), damageWith(texts)).map(([text, damage]) => damage(text))
