import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { listHostLimits, raiseHostLimits } from '../../src/lab/host-limits.js'
import type { EventBody } from '../../src/model/event.js'

/** Uses a temporary directory instead of /proc/sys, whose values would stay changed. */
describe('host limits', () => {
  let root: string
  let events: EventBody[]
  const instances = 'fs/inotify/max_user_instances'

  const set = (path: string, value: number): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${value}\n`)
  }

  const get = (path: string): number => Number(readFileSync(join(root, path), 'utf8'))
  const raise = (machines: number): Promise<void> =>
    raiseHostLimits(machines, (body) => void events.push(body), root)

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'q-limits-'))
    events = []
  })
  afterEach(() => rmSync(root, { recursive: true, force: true }))

  it('are raised and reported before seven machines reach them', async () => {
    set(instances, 128)
    set('kernel/keys/root_maxkeys', 1_000_000)

    await raise(7)

    expect(get(instances)).toBe(8192)
    expect(get('kernel/keys/root_maxkeys')).toBe(1_000_000)
    expect(events).toEqual([
      {
        type: 'note',
        level: 'info',
        text: 'raised limits of this computer: fs.inotify.max_user_instances 128 -> 8192',
      },
    ])
  })

  it('are never lowered or raised twice, and limits that this kernel does not have are ignored', async () => {
    set(instances, 100_000)
    await raise(7)
    expect(get(instances)).toBe(100_000)

    set(instances, 128)
    await raise(7)
    events.length = 0
    await raise(7)

    expect(events).toEqual([])
  })

  it('grow with the number of machines', () => {
    for (const [i, limit] of listHostLimits(100).entries()) {
      expect(limit.needed).toBeGreaterThanOrEqual(
        listHostLimits(7)[i]?.needed ?? Number.POSITIVE_INFINITY,
      )
      expect(limit.desired).toBeGreaterThanOrEqual(limit.needed)
    }
  })
})
