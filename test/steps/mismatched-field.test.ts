import { describe, expect, it } from 'vitest'
import { findMismatchedField } from '../../src/steps/mismatched-field.js'

describe('comparing an object with its declaration', () => {
  it.each([
    [
      'what a server adds',
      { spec: { replicas: 2, strategy: 'x' }, status: {} },
      { spec: { replicas: 2 } },
    ],
    ['an omitted empty object', {}, { selector: {} }],
    ['omitted empty values', { mount: {} }, { mount: { readOnly: false, path: '', mode: 0 } }],
    ['null', {}, { creationTimestamp: null }],
    [
      'a list with an additional element, in another order',
      { list: [{ name: 'c' }, { name: 'b', port: 1 }, { name: 'a' }] },
      { list: [{ name: 'a' }, { name: 'b' }] },
    ],
  ])('finds no difference with %s', (_, live, desired) => {
    expect(findMismatchedField(live, desired)).toBeUndefined()
  })

  it.each([
    ['another value', { spec: { replicas: 0 } }, { spec: { replicas: 2 } }, 'spec.replicas'],
    ['a field that is gone', { spec: {} }, { spec: { replicas: 2 } }, 'spec.replicas'],
    ['true that became false', { hostNetwork: false }, { hostNetwork: true }, 'hostNetwork'],
    [
      'a part of a list',
      { ports: [{ port: 1 }, { port: 3 }] },
      { ports: [{ port: 1 }, { port: 2 }] },
      'ports[1]',
    ],
    ['a list that is gone', {}, { ports: [1] }, 'ports[0]'],
    ['a string for a number', { port: '1' }, { port: 1 }, 'port'],
  ])('reports the field of %s', (_, live, desired, field) => {
    expect(findMismatchedField(live, desired)).toBe(field)
  })
})
