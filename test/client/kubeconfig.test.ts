import { expect, it } from 'vitest'
import { readPemField } from '../../src/client/kubeconfig.js'

it.each([
  [{ 'client-key-data': btoa('inline'), 'client-key': 'key.pem' }, 'inline'],
  [{ 'client-key-data': '', 'client-key': '../key.pem' }, 'text of ../key.pem'],
  [{ 'client-key': '' }, undefined],
  [{}, undefined],
])('the PEM field of %j is %s, with either kind of reader', async (user, expected) => {
  const read = (path: string): string => `text of ${path}`

  expect(readPemField(user, 'client-key', read)).toBe(expected)
  expect(await readPemField(user, 'client-key', async (path) => read(path))).toBe(expected)
})
