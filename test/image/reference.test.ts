import { expect, it } from 'vitest'
import {
  isLoopbackRegistry,
  isRegistryAllowed,
  nameByDigest,
  normalizeImageName,
} from '../../src/image/reference.js'

const digest = `sha256:${'a'.repeat(64)}`

it.each([
  ['nginx', 'docker.io/library/nginx:latest'],
  ['team/web:1.0', 'docker.io/team/web:1.0'],
  ['index.docker.io/nginx', 'docker.io/library/nginx:latest'],
  ['localhost/web', 'localhost/web:latest'],
  ['localhost:5000/web', 'localhost:5000/web:latest'],
  ['localhost:5000', 'docker.io/library/localhost:5000'],
  ['[::1]:5000/a/b_c:V1', '[::1]:5000/a/b_c:V1'],
  [`example.com/web:1@${digest}`, `example.com/web@${digest}`],
])('%s is %s', (input, name) => expect(normalizeImageName(input)).toBe(name))

it.each([
  '',
  'Web',
  '-web',
  'web:',
  'web:-1',
  'a//b',
  '../web',
  './web',
  '/web',
  'web@sha256:1',
  'a b',
  'web\n',
  'a$(b)',
  'a'.repeat(256),
])('%j is not a name', (input) => expect(normalizeImageName(input)).toBeUndefined())

it('replaces the tag with a digest, but not the port', () => {
  for (const name of ['localhost:5000/web:1', `localhost:5000/web@${digest}`]) {
    expect(nameByDigest(name, digest)).toBe(`localhost:5000/web@${digest}`)
  }
})

it('allows the listed hosts, with any port unless the list has one', () => {
  const registries = [
    'localhost:5000',
    'localhost.example',
    'a.example:443',
    'a.example',
    'docker.io',
  ]

  expect(
    registries.filter((registry) => isRegistryAllowed(registry, 'localhost, a.example:443')),
  ).toEqual(['localhost:5000', 'a.example:443'])
  expect(registries.filter((registry) => isRegistryAllowed(registry, undefined))).toEqual(
    registries,
  )
})

it('knows loopback only by its exact names', () => {
  expect(
    ['localhost:1', '127.0.0.2', '[::1]:1', 'localhost.example', '127.0.0.1.example'].map(
      isLoopbackRegistry,
    ),
  ).toEqual([true, true, true, false, false])
})
