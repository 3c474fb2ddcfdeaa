import { describe, expect, it } from 'vitest'
import { type DataCopy, parseDataCopy, rankCopies } from '../../src/etcd/data-copies.js'

const dataCopy = (machine: string, revision: number, hash: string): DataCopy => ({
  machine,
  revision,
  hash,
  compactRevision: -1,
  objects: 1,
})

const rankMachines = (...copies: Parameters<typeof rankCopies>[0]): string[] =>
  rankCopies(copies).map((copy) => copy.machine)

describe('copies of etcd data', () => {
  it('are ordered by revision, then by the number of members with the same content', () => {
    expect(
      rankMachines(dataCopy('a', 10, 'x'), dataCopy('b', 12, 'y'), {
        machine: 'c',
        reason: 'crc mismatch',
      }),
    ).toEqual(['b', 'a'])
    expect(
      rankMachines(dataCopy('a', 12, 'flipped'), dataCopy('b', 12, 'y'), dataCopy('c', 12, 'y')),
    ).toEqual(['b', 'c', 'a'])
    expect(
      rankMachines(dataCopy('a', 13, 'flipped'), dataCopy('b', 12, 'y'), dataCopy('c', 12, 'y'))[0],
    ).toBe('a')
  })

  it('are parsed from the responses of etcd, with the time of the last lease renewal', () => {
    const field = (number: number, body: Buffer): Buffer =>
      Buffer.concat([Buffer.from([(number << 3) | 2, body.length]), body])

    // MicroTime{seconds: 1792000000} in LeaseSpec, Lease and runtime.Unknown.
    const seconds = Buffer.from([0x08, 0x80, 0xbc, 0xbf, 0xd6, 0x06])
    const lease = Buffer.concat([
      Buffer.from('k8s\0'),
      field(2, field(2, field(4, seconds))),
    ]).toString('base64')

    const text = [
      'status {"header":{"revision":"1234"},"version":"3.6.16"}',
      'hash {"hash":255,"compact_revision":"7"}',
      'objects {"count":"77"}',
      `lease {"kvs":[{"value":"${lease}"}]}`,
      '',
    ].join('\n')

    expect(parseDataCopy('cp-1', text)).toEqual({
      machine: 'cp-1',
      revision: 1234,
      hash: 'ff',
      compactRevision: 7,
      objects: 77,
      writtenAt: new Date(1792007680 * 1000).toISOString(),
    })
    expect(parseDataCopy('cp-1', '')).toBeUndefined()
    expect(parseDataCopy('cp-1', 'damaged walpb: crc mismatch\n')).toEqual({
      machine: 'cp-1',
      reason: 'walpb: crc mismatch',
    })
    expect(parseDataCopy('cp-1', 'status {"header":{}}\nhash \n')).toMatchObject({
      reason: expect.any(String),
    })
  })
})
