import { expect, it } from 'vitest'
import { hashStores } from '../../src/etcd/hashes.js'
import { observeEtcd } from '../../src/observe/etcd-facts.js'

const hashResponse = { hash: 'ff', hashRevision: 7, compactRevision: 1 }

it('a hash request has a longer timeout for a larger store', async () => {
  // A disk with 10 MB/s.
  const member = (dbSizeBytes) => ({
    machine: String(dbSizeBytes),
    client: {
      status: async () => ({ dbSizeBytes }),
      hashKv: async (_, { deadlineMs }) =>
        deadlineMs < dbSizeBytes / 10_000 ? Promise.reject(new Error('too late')) : hashResponse,
    },
  })

  expect(
    await hashStores([member(2e6), member(2e9), member(8e9)], 7, { deadlineMs: 2000 }),
  ).toHaveLength(3)
})

it('a hash request is aborted when its member no longer responds, whatever the size of its store', async () => {
  let wasAborted = false
  const client = {
    status: async () => ({ dbSizeBytes: 8e9 }),
    memberList: () => Promise.reject(new Error('no answer')),
    hashKv: (_, { signal }) =>
      new Promise(() => signal.addEventListener('abort', () => (wasAborted = true))),
  }

  expect(await hashStores([{ machine: 'frozen', client }], 7, { deadlineMs: 2000 })).toEqual([])
  expect(wasAborted).toBe(true)
})

it('a hash request continues while its member reports no status, because etcd blocks that request meanwhile', async () => {
  let finish: (() => void) | undefined
  const client = {
    status: async () => (finish ? Promise.reject(new Error('no answer')) : { dbSizeBytes: 2e9 }),
    memberList: async () => finish(),
    hashKv: () => new Promise((resolve) => (finish = () => resolve(hashResponse))),
  }

  expect(await hashStores([{ machine: 'busy', client }], 7, { deadlineMs: 2000 })).toHaveLength(1)
})

it('a check requests no hash if a store is so large that writes would wait for it', async () => {
  const member = (dbSizeBytes) => ({
    machine: 'cp',
    client: {
      status: async () => ({ dbSizeBytes, revision: 7 }),
      memberList: async () => [],
      hashKv: async () => hashResponse,
    },
  })

  const observeHashes = async (...sizes) =>
    (await observeEtcd(sizes.map(member), { deadlineMs: 2000, hash: true })).map(({ hash }) => hash)

  expect(await observeHashes(2e6, 100e6)).toEqual(['ff', 'ff'])
  expect(await observeHashes(2e6, 200e6)).toEqual([undefined, undefined])
})
