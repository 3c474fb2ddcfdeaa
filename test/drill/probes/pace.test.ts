import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseCpuList, parseCpuTimes } from '../../../src/base/cpu-time.js'
import { defaultRates } from '../../../src/drill/probes/clients/protocol.js'
import { createRequestSender } from '../../../src/drill/probes/clients/request-sender.js'
import { SampleBuffer } from '../../../src/drill/probes/clients/sample-buffer.js'
import { findPace, minPace, scaleRates } from '../../../src/drill/probes/pace.js'

/**
 * Searches for a pace on a simulated computer. The idle cluster uses the share `rest` of the CPU
 * time. At the full rates, quorate adds `own` and the cluster adds `served`.
 */
const search = async ({
  rest = 0,
  own = 0,
  served = 0,
  failsAbove = 1,
  slowAbove = 1,
  firstPace,
}) => {
  const trials = []
  const result = await findPace(async (pace) => {
    const trial = {
      failed: pace > failsAbove ? 1 : 0,
      slowMs: pace > slowAbove ? 900 : 5,
      ownShare: own * pace,
      busyShare: rest + (own + served) * pace,
    }

    trials.push({ pace, ...trial })
    return trial
  }, firstPace)

  return { ...result, trials }
}

describe('the search for a pace', () => {
  it('starts gently and reaches the full rates on a large computer', async () => {
    const { pace, limitedBy, trials } = await search({ rest: 0.05, own: 0.03, served: 0.05 })

    expect([pace, limitedBy, trials.map((trial) => trial.pace)]).toEqual([
      1,
      undefined,
      [0.1, 0.2, 0.4, 0.8, 1],
    ])
  })

  it('can start higher, and falls back to the minimum if that is too much', async () => {
    const large = await search({ own: 0.03, firstPace: 0.5 })
    const small = await search({ own: 0.5, firstPace: 0.5 })

    expect(large.trials.map((trial) => trial.pace)).toEqual([0.5, 1])
    expect([small.pace, small.limitedBy]).toEqual([minPace, 'processor'])
  })

  it('never raises the pace beyond its share of the CPUs, not even for a trial', async () => {
    const share = (max) => fc.double({ min: 0, max, noNaN: true })
    await fc.assert(
      fc.asyncProperty(share(1), share(2), share(3), async (rest, own, served) => {
        const { pace, trials } = await search({ rest, own, served })
        expect(
          trials
            .slice(1)
            .filter((trial) => trial.ownShare > 0.150001 || trial.busyShare > 0.650001),
        ).toEqual([])
        expect(trials.map((trial) => trial.pace)).toContain(pace)
      }),
      { seed: 1 },
    )
  })

  it('names the CPU if that is the limit', async () => {
    expect(await search({ rest: 0.9 })).toMatchObject({
      pace: minPace,
      limitedBy: 'processor',
    })
    expect(await search({ own: 0.5 })).toMatchObject({
      pace: expect.closeTo(0.3),
      limitedBy: 'processor',
    })
  })

  it.each(['failsAbove', 'slowAbove'])(
    'returns to the last pace that the cluster sustained (%s)',
    async (limit) => {
      expect(await search({ [limit]: 0.5 })).toMatchObject({ pace: 0.4, limitedBy: 'cluster' })
    },
  )
})

it('keeps enough requests for a verdict at every pace, and starts no class that is off', () => {
  expect(scaleRates(defaultRates, 1)).toEqual(defaultRates)
  expect(scaleRates({ ...defaultRates, keptHz: 0 }, minPace)).toMatchObject({
    newHz: 5,
    writeHz: 3,
    keptHz: 0,
  })
})

describe('the open requests of a class', () => {
  const sendRequests = (count, attempt) => {
    const buffer = new SampleBuffer({ within: () => 0 })
    const send = createRequestSender({ key: 'k', intervalMs: 100 }, attempt, buffer, {
      totalMs: 2000,
      retry: true,
    })

    for (let i = 0; i < count; i++) send(i * 100)
    return buffer
  }

  it('are enough for a server that never responds, and no more', () => {
    let openRequests = 0
    const hang = () => new Promise(() => openRequests++)
    expect(sendRequests(20, hang).dropped).toBe(0)

    openRequests = 0
    expect([sendRequests(1000, hang).dropped, openRequests]).toEqual([976, 24])
  })

  it('do not double by retries while those hang', async () => {
    let attempts = 0
    const buffer = sendRequests(20, () =>
      ++attempts <= 20 ? Promise.resolve('answer timeout') : new Promise(() => {}),
    )
    await new Promise(setImmediate)

    expect(attempts).toBe(29)
    expect(buffer.take().map(([, , , why, retry]) => [why, retry])).toEqual(
      Array(11).fill(['answer timeout', 0]),
    )
  })
})

it('counts only the allowed CPUs, and work of low priority as free', () => {
  const stat =
    'cpu  9 9 9 9\ncpu0 10 20 5 60 2 1 2 0 0 0\ncpu1 99 0 1 0 0 0 0 0 0 0\ncpu10 7 7 7 7 0 0 0 0 0 0\n'

  expect(parseCpuTimes(stat, [0])).toEqual({ totalMs: 1000, busyMs: 180 })
  expect(parseCpuList('0-2,10')).toEqual([0, 1, 2, 10])
})
