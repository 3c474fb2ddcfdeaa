import { expect, it } from 'vitest'
import { describeError } from '../../src/base/describe-error.js'
import { parseApiError, parseJsonResponse } from '../../src/client/kubernetes-error.js'

const endpoint = 'https://10.0.0.1:6443'

it.each([
  [
    403,
    '{"code":403,"reason":"Forbidden","message":"nodes is forbidden"}',
    'status 403: nodes is forbidden',
  ],
  [429, '{"code":429,"reason":"TooManyRequests"}', 'status 429: TooManyRequests'],
  [500, '{"code":500,"message":"etcdserver: no leader"}', 'status 500: etcdserver: no leader'],
  [401, 'Unauthorized\n', 'status 401: Unauthorized'],
])('describes a rejection with status %i in the words of the server', (status, body, expected) => {
  expect(describeError(parseApiError(status, body, endpoint, 'GET /'))).toBe(expected)
})

it('does not quote a successful response that is cut off, because it can hold a secret', async () => {
  const response = { status: 200, headers: {}, body: Buffer.from('{"data":{"password":"hunter2') }
  const read = async () => parseJsonResponse(response, endpoint, 'GET /')

  expect(await read().catch(describeError)).toBe('the response is not JSON')
})
