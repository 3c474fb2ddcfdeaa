import { describe, expect, it } from 'vitest'
import { ApiError, type KubernetesClient } from '../../src/client/kubernetes.js'
import { TransportError } from '../../src/client/transport.js'
import { observeThroughApi } from '../../src/steps/api-access.js'
import type { StepContext } from '../../src/steps/context.js'

type ApiResult = 'done' | Error

/** A cluster whose API servers give these results in turn; undefined = none is available. */
const fakeCluster = (...results: (ApiResult | undefined)[]) => {
  const attempts: (ApiResult | undefined)[] = []
  let currentResult: ApiResult | undefined
  const ctx = {
    api: async () => {
      if (currentResult === undefined) {
        currentResult = results.shift()
        attempts.push(currentResult)
      }

      return currentResult === undefined ? undefined : ({} as KubernetesClient)
    },
    resetApiClient: () => {
      currentResult = undefined
    },
  } as unknown as StepContext

  const observe = async () => {
    if (currentResult instanceof Error) throw currentResult
    return { state: 'done' } as const
  }

  return { ctx, observe, attempts }
}

const timeoutError = new TransportError('first-byte', 'x', 'no answer', 1)

describe('the state of a step that uses the API', () => {
  it('is todo if no API server responds', async () => {
    const { ctx, observe } = fakeCluster(undefined)

    expect(await observeThroughApi(ctx, observe)).toEqual({
      state: 'todo',
      reason: 'no API server responds',
    })
  })

  it('is requested again if a server responded before and now none does, because this is a restart and not a missing cluster', async () => {
    const { ctx, observe, attempts } = fakeCluster(
      timeoutError,
      undefined,
      new ApiError(503, 'x', 'x', 'x', 'x'),
      'done',
    )

    expect(await observeThroughApi(ctx, observe)).toEqual({ state: 'done' })
    expect(attempts).toHaveLength(4)
  })

  it('is not requested again after a permanent error', async () => {
    const { ctx, observe } = fakeCluster(new ApiError(403, 'x', 'x', 'x', 'x'), 'done')

    await expect(observeThroughApi(ctx, observe)).rejects.toMatchObject({ status: 403 })
  })
})
