import { describe, expect, it } from 'vitest'
import { pause } from '../../src/base/clock.js'
import type { KubernetesClient } from '../../src/client/kubernetes.js'
import { ApiServerPool } from '../../src/observe/api-server-pool.js'

type Response = 'ready' | 'not ready' | 'refused' | 'silent'

/** An API server that returns these responses in turn, and then repeats the last one. */
const server = (...responses: Response[]): KubernetesClient => {
  const readyz = async ({ signal }: { signal: AbortSignal }) => {
    const now = (responses.length > 1 ? responses.shift() : responses[0]) ?? 'refused'
    if (now === 'silent') await pause(60_000, signal)
    if (now === 'refused' || now === 'silent') throw new Error(now)
    return { ready: now === 'ready', failed: [] }
  }

  return { readyz } as unknown as KubernetesClient
}

describe('a request that takes long', () => {
  const asking = async (servers: KubernetesClient[], linkMs = 0) => {
    const asked: number[] = []
    const answer = await new ApiServerPool(servers, () => linkMs).request(
      async (client, signal) => {
        const index = servers.indexOf(client)
        asked.push(index)
        if (index === 0) await pause(600, signal)
        return index
      },
    )

    return { asked, answer }
  }

  it('is not sent to other servers while the first one is ready', async () => {
    expect(await asking([server('ready'), server('ready'), server('ready')])).toEqual({
      asked: [0],
      answer: 0,
    })
  })

  it('is not late if the link explains its time', async () => {
    expect(await asking([server('refused'), server('ready')], 60_000)).toEqual({
      asked: [0],
      answer: 0,
    })
  })

  it.each(['not ready', 'refused'] as const)(
    'is sent to the next server if the first one is %s',
    async (state) => {
      expect(await asking([server(state), server('ready'), server('ready')])).toEqual({
        asked: [0, 1],
        answer: 1,
      })
    },
  )
})

describe('the first server that is ready', () => {
  it('is found if others do not respond or reject connections', async () => {
    const good = server('ready')
    expect(await new ApiServerPool([server('silent'), server('refused'), good]).ready(0)).toBe(good)
  })

  it('is awaited while all of them start', async () => {
    const late = server('refused', 'not ready', 'ready')
    expect(await new ApiServerPool([server('refused'), late]).ready(10_000)).toBe(late)
  })

  it('is undefined at the deadline, without any server, and after an abort', async () => {
    expect(await new ApiServerPool([server('not ready')]).ready(0)).toBeUndefined()
    expect(await new ApiServerPool([]).ready(0)).toBeUndefined()

    const stop = new AbortController()
    const waiting = new ApiServerPool([server('silent')]).ready(600_000, { signal: stop.signal })
    stop.abort(new Error('interrupted'))
    expect(await waiting).toBeUndefined()
  })
})
