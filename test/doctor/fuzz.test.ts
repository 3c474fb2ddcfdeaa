import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { analyzers } from '../../src/doctor/analyzers.js'
import { damageWith, fuzzSettings, fuzzTimeoutMs, withoutHanging } from '../support/fuzz.js'
import { diagnose, fixtures } from './support/samples.js'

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

const damages = damageWith(samples.map(({ text }) => text))

it.each(analyzers.map((analyzer) => ({ name: analyzer.name, analyzer })))(
  '$name survives damaged files',
  ({ analyzer }) => {
    const recognisedSamples = samples.filter((file) => analyzer.recognises(file))
    expect(recognisedSamples).not.toEqual([])

    fc.assert(
      fc.property(
        fc.constantFrom(...recognisedSamples),
        damages,
        fc.constantFrom(...samples),
        ({ path, text }, damage, other) => {
          const file = { path, text: damage(text) }
          const hosts = { a: [file, ...(other.path === path ? [] : [other])], b: [{ path, text }] }
          const { findings, examined, unexamined } = withoutHanging(() => diagnose(hosts))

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
      fuzzSettings(100),
    )
  },
  fuzzTimeoutMs,
)
