import { describe, expect, it } from 'vitest'
import { ApiError, type KubernetesClient } from '../../src/client/kubernetes.js'
import { TransportError } from '../../src/client/transport.js'
import { observeThroughApi } from '../../src/steps/api-access.js'
import type { StepContext } from '../../src/steps/context.js'

type Response = 'done' | Error

/** A cluster whose API servers give these results in turn; undefined = none is available. */
const cluster = (...turns: (Response | undefined)[]) => {
  const asked: (Response | undefined)[] = []
  let now: Response | undefined
  const ctx = {
    api: async () => {
      if (now === undefined) {
        now = turns.shift()
        asked.push(now)
      }

      return now === undefined ? undefined : ({} as KubernetesClient)
    },
    forgetApi: () => {
      now = undefined
    },
  } as unknown as StepContext

  const look = async () => {
    if (now instanceof Error) throw now
    return { state: 'done' } as const
  }

  return { ctx, look, asked }
}

const late = new TransportError('first-byte', 'x', 'no answer', 1)

describe('the state of a step that uses the API', () => {
  it('is todo if no API server responds', async () => {
    const { ctx, look } = cluster(undefined)
    expect(await observeThroughApi(ctx, look)).toEqual({
      state: 'todo',
      reason: 'no API server answers',
    })
  })

  it('is requested again if a server responded before and now none does, because this is a restart and not a missing cluster', async () => {
    const { ctx, look, asked } = cluster(
      late,
      undefined,
      new ApiError(503, 'x', 'x', 'x', 'x'),
      'done',
    )

    expect(await observeThroughApi(ctx, look)).toEqual({ state: 'done' })
    expect(asked).toHaveLength(4)
  })

  it('is not requested again after an error that would be the same again', async () => {
    const { ctx, look } = cluster(new ApiError(403, 'x', 'x', 'x', 'x'), 'done')
    await expect(observeThroughApi(ctx, look)).rejects.toMatchObject({ status: 403 })
  })
})
