import { expect, it } from 'vitest'
import { evaluatePreviousData } from '../../src/etcd/previous-data.js'
import type { Machine } from '../../src/machine/machine.js'

const evaluate = (revision: number, recoveredRevision: string) => {
  const stdout = `status {"header":{"revision":"${revision}"}}\nhash {}\nobjects {"count":"5"}\nlease {}\n`
  const machine = { name: 'm', sh: async () => ({ stdout }) } as unknown as Machine
  return evaluatePreviousData(machine, '/aside', {
    range: async () => ({ kvs: [{ value: Buffer.from(recoveredRevision) }] }),
  } as never)
}

it('reports data that was set aside as newer only if it has writes that the recovery lost', async () => {
  expect(await evaluate(101, '100')).toMatchObject({
    problem: { code: 'Q4357', data: { revision: 101, recovered: 100, folder: '/aside' } },
  })
  for (const revision of [100, 2e9]) {
    expect(await evaluate(revision, '100')).toMatchObject({
      text: expect.stringContaining('no write'),
    })
  }
  expect(await evaluate(101, '')).toMatchObject({ text: expect.stringContaining('can be newer') })
})
