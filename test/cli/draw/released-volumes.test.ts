import { describe, expect, it } from 'vitest'
import { demo } from '../../support/demo.js'
import { sampleChecks, sampleObserved } from '../support/sample.js'
import { cli } from '../support/terminal.js'

const gib = 2 ** 30

const volume = (name: string, sizeGib: number | undefined, freeGib = 80) => ({
  name,
  claim: 'shop/data',
  machine: 'w-1',
  path: `/opt/local-path-provisioner/${name}_shop_data`,
  disk: { sizeBytes: 100 * gib, freeBytes: freeGib * gib },
  ...(sizeGib === undefined ? {} : { sizeBytes: sizeGib * gib }),
})

describe('status', () => {
  const print = async (...volumes: object[]): Promise<string> => {
    const setAside = { items: [], volumes, unknown: [] }
    const report = { cluster: demo, observed: sampleObserved(), checks: sampleChecks, setAside }
    return (await cli(['status'], { operations: { status: async () => report } })).out
  }

  it('counts the released volumes, and passes no unknown size off as 0', async () => {
    expect(await print()).not.toContain('released')
    expect(await print(volume('a', 1), volume('b', 2))).toMatch(/2 released volumes, 3(\.0)? GiB/)
    expect(await print(volume('a', 1), volume('b', undefined))).toContain('at least 1')
  })

  it.each([
    ['have much room', volume('a', 10, 80), false],
    ['are not what fills the disk', volume('a', 0.1, 10), false],
    ['take a part of a disk that runs low', volume('a', 5, 20), true],
    ['take more than is left', volume('a', 45, 40), true],
    ['are too large to measure, on a disk that runs low', volume('a', undefined, 20), true],
  ])('decides on a warning if they %s', async (_, released, warns) => {
    expect((await print(released)).includes('on w-1, whose disk has only')).toBe(warns)
  })
})

describe('set-aside', () => {
  const file = { machine: 'cp-1', kind: 'files', path: '/p', sizeBytes: 1, since: '2026-01-02' }
  const volumes = [volume('pvc-1', 1), volume('pvc-2', 2)]

  const run = async (...args: string[]) => {
    const deleted: object[] = []
    const prune = async (_: unknown, items: object[]) => {
      deleted.push(...items)
      return items
    }

    const listSetAside = async () => ({ cluster: 'demo', items: [file], volumes, unknown: [] })
    const operations = { listSetAside, pruneSetAside: prune, pruneVolumes: prune }
    return { ...(await cli(['set-aside', ...args], { operations })), deleted }
  }

  it('lists each volume with its claim, machine and size', async () => {
    expect((await run('list')).out).toMatch(/^pvc-2 +shop\/data +w-1 +2(\.0)? GiB/m)
  })

  it('prunes a volume only by its name, and then nothing else', async () => {
    expect((await run('prune', '--yes', 'demo')).deleted).toEqual([file])
    expect((await run('prune', '--yes', 'demo', '--volume', 'pvc-2')).deleted).toEqual([volumes[1]])
  })

  it('prunes nothing if one name is not that of a released volume', async () => {
    const names = ['--volume', 'pvc-1', '--volume', 'pvc']
    const { err, deleted } = await run('prune', '--yes', 'demo', ...names)

    expect([err, deleted]).toEqual([expect.stringContaining('Q4555'), []])
  })
})
