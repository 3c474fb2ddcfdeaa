import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { findBundle } from '../../src/bundle/ready.js'
import { defaults } from '../../src/config/defaults.js'
import { parseManifestObjects } from '../../src/config/manifest.js'

const kubectl = (await findBundle({ kubernetesVersion: defaults.kubernetesVersion }))?.binaries
  .kubectl

if (!kubectl) console.warn('SKIPPED: no kubectl in the bundle')

/** The objects as kubectl reads them. The patch changes nothing, and needs no cluster. */
const parseWithKubectl = (text: string): unknown[] => {
  const args = [
    'patch',
    '--local',
    '--type=merge',
    '--patch={}',
    '-f',
    '-',
    '-o',
    'json',
    '--kubeconfig=/dev/null',
  ]

  const output = execFileSync(kubectl ?? '', args, { input: text, encoding: 'utf8' })
  return JSON.parse(`[${output.replace(/^}\n{/gm, '},{')}]`)
}

const object = (name: string, rest = '') =>
  `apiVersion: example.test/v1\nkind: Thing\nmetadata: {name: ${name}}\n${rest}`

const values =
  `0644 0o644 -0644 0_644 0999 00 0 +1 1_000 0x1F 0X1f -0x1f 0b101 -0b11 1e3 1E+3 1.5 .5 -.5 1. 1.10 1_0.5 1e999 0x 0b2 _1 . -1
  yes Yes YES yEs no n N y Y on ON off Off true TRUE tRUE False ~ null Null nULL 12:30 190:20:30.15 2001-12-14 2001-12-14T21:59:43Z
  10.0.0.1 100m 1Gi 12e45f = "yes" '0644'`.split(/\s+/)

it.skipIf(!kubectl).each([
  [
    'values',
    object('a', `spec:\n  empty:\n${values.map((value, i) => `  v${i}: ${value}\n`).join('')}`),
  ],
  ['keys', object('a', 'spec: {yes: a, off: b, 010: c, 80: d, 1.5: e, "no": f}')],
  ['tags', object('a', 'spec: [!!str 0644, !!int "0644", !!bool "yes", !!binary aGk=]')],
  [
    'merge keys',
    object(
      'a',
      'p: &p {a: 1, b: 1}\nq: &q {b: 2, c: 2}\none: {<<: *p, b: 3}\nboth: {<<: [*p, *q]}\nlate: {a: 0, <<: *p}\ntext: {"<<": 1}',
    ),
  ],
  [
    'quotes without indentation',
    object(
      'a',
      `spec:\n  a: "one \\"\n  two\n\nthree"\n  b:\n  - c: 'it''s\n  so'\n  d: |\n    "open\n  e: f\n---\n${object('b')}`,
    ),
  ],
  ['brackets without indentation', object('a', 'spec:\n  a: [\n  one, {b:\n"c"},\ntwo\n]\n  d: e')],
  ['a comment without a space', object('a', 'spec: "a"# b')],
  ['a repeated key', object('a', 'spec: {a: 1, a: 2}')],
  ['many aliases', object('a', `one: &one [1]\nall: [${'*one, '.repeat(200)}]`)],
  ['empty documents', `---\n# nothing\n---\n${object('a')}---\n---\n${object('b')}`],
  [
    'a list',
    `apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Pod, metadata: {name: a}, mode: 0644}\n---\n${object('b')}`,
  ],
  [
    'JSON',
    JSON.stringify(
      { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a' }, spec: [1.5, 'yes', true, null] },
      undefined,
      '\t',
    ),
  ],
])('reads %s as kubectl does', (_, text) => {
  expect(parseManifestObjects(text)).toEqual(parseWithKubectl(text))
})
