import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { analyzers } from '../../src/doctor/analyzers.js'
import { diagnose, fixtures } from './support/samples.js'

// QUORATE_FUZZ_SEED and QUORATE_FUZZ_RUNS search further.
const settings = {
  seed: Number(process.env.QUORATE_FUZZ_SEED ?? 1),
  numRuns: Number(process.env.QUORATE_FUZZ_RUNS ?? 100),
}

const readSamples = (directory: string, pattern: RegExp) =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && pattern.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
    .map((path) => ({ path: basename(path), text: readFileSync(path, 'utf8') }))

const samples = [
  ...readSamples(fixtures, /./),
  ...readSamples(
    join(import.meta.dirname, '../render/golden'),
    /^(haproxy-fast|nginx-fast|keepalived-lb|kubeadm-ext)/,
  ),
  {
    path: 'pki/apiserver.crt',
    text: '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n',
  },
]

const piece = fc.oneof(
  fc.constantFrom(
    ...'{}[]"\'\\#!;$=,:*&@-/ \t\n\r\0\x1b\u202e',
    '\\\n',
    '---\n',
    '*tls',
    'include *\n',
    '__proto__',
    'constructor',
    '-1',
    '0',
    '1e999',
    '',
  ),
  fc.string({ unit: 'binary', maxLength: 8 }),
  fc.constantFrom(...new Set(samples.flatMap(({ text }) => text.split(/(?<=\n)|(?= )/)))),
)

/** Each edit replaces some words, so that most of the file still reaches the rules. */
const edits = fc.array(
  fc.record({ at: fc.nat(), count: fc.constantFrom(0, 1, 1, 2, 5, 40), piece }),
  { minLength: 1, maxLength: 6 },
)

const applyEdits = (
  text: string,
  changes: { at: number; count: number; piece: string }[],
): string => {
  const words = text.split(/(?=[\s=,:])|(?<=[\s=,:])/)
  for (const { at, count, piece } of changes) words.splice(at % (words.length + 1), count, piece)
  return words.join('')
}

it.each(analyzers.map((analyzer) => ({ name: analyzer.name, analyzer })))(
  '$name survives damaged files',
  ({ analyzer }) => {
    const recognisedSamples = samples.filter((file) => analyzer.recognises(file))
    expect(recognisedSamples).not.toEqual([])

    fc.assert(
      fc.property(
        fc.constantFrom(...recognisedSamples),
        edits,
        fc.constantFrom(...samples),
        ({ path, text }, changes, other) => {
          const file = { path, text: applyEdits(text, changes) }
          const hosts = { a: [file, ...(other.path === path ? [] : [other])], b: [{ path, text }] }
          const { findings, examined, unexamined } = diagnose(hosts)

          expect(unexamined.filter(({ reason }) => reason.includes('quorate failed'))).toEqual([])
          expect(
            examined.some((entry) => entry.host === 'a' && entry.file === path) ||
              unexamined.some(({ what }) => what.startsWith(`a:${path}`)),
          ).toBe(true)

          for (const { at, source, message, consequence, correction } of findings) {
            if (at) expect(source).toBeDefined()
            expect(correction).not.toEqual([])
            expect([source, message, consequence, ...correction].join(' ')).not.toMatch(
              /\p{Cc}|\bundefined\b|\bNaN\b|\[object/u,
            )
          }
        },
      ),
      settings,
    )
  },
)
