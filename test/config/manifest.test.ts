import { expect, it } from 'vitest'
import { parseManifestObjects } from '../../src/config/manifest.js'

const listObjectNames = (text: string): string[] =>
  parseManifestObjects(text).map((object) => `${object.kind} ${object.metadata.name}`)

it('returns the objects in all documents and lists', () => {
  const list =
    'apiVersion: v1\nkind: List\nitems:\n- { apiVersion: v1, kind: ConfigMap, metadata: { name: b } }\n'
  expect(
    listObjectNames(
      `apiVersion: v1\nkind: Namespace\nmetadata: { name: a }\n---\n# nothing\n---\n${list}`,
    ),
  ).toEqual(['Namespace a', 'ConfigMap b'])
})

it.each([
  ['', 'it contains no object'],
  ['apiVersion: v1\nkind: Namespace\n', 'document 1 has no apiVersion, kind or metadata.name'],
  ['a: [', 'at line'],
])('refuses %j', (text, reason) => expect(() => parseManifestObjects(text)).toThrow(reason))
