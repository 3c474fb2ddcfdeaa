import { expect, it } from 'vitest'
import { findConnectProxy } from '../../src/client/proxy.js'

it.each([
  ['https://s3.example.org', '', true],
  ['http://s3.example.org', '', false],
  ['https://s3.example.org', '*', false],
  ['https://s3.example.org', 'other.org, .Example.org', false],
  ['https://s3.example.org', 'ample.org', true],
  ['https://s3.example.org:9000', 'example.org:9000', false],
  ['https://s3.example.org', 'example.org:9000', true],
  ['https://10.1.2.3', '10.0.0.0/8', false],
  ['https://11.1.2.3', '10.0.0.0/8', true],
  ['https://[fd00::1]', 'fd00::1', false],
])('%s with NO_PROXY "%s" uses the proxy: %s', (url, NO_PROXY, uses) => {
  expect(findConnectProxy(new URL(url), { HTTPS_PROXY: 'proxy:3128', NO_PROXY })?.href).toBe(
    uses ? 'http://proxy:3128/' : undefined,
  )
})
