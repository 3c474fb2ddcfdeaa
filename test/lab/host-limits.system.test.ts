import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { raiseHostLimits } from '../../src/lab/host-limits.js'
import type { EventBody } from '../../src/model/event.js'
import { catchProblemError } from '../machine/support/contract.js'
import { mayMount } from '../machine/support/may-mount.js'

/** Uses a temporary directory instead of /proc/sys, whose values would stay changed. */
describe('host limits', () => {
  let root: string
  let events: EventBody[]
  const instances = 'fs/inotify/max_user_instances'

  const set = (path: string, value: number): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${value}\n`)
  }

  const raise = (machines: number): Promise<void> =>
    raiseHostLimits(machines, (body) => void events.push(body), root)

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'q-limits-'))
    events = []
  })
  afterEach(() => rmSync(root, { recursive: true, force: true }))

  it('that cannot be raised cause an error only if they are too low', async (context) => {
    const asRoot = process.getuid?.() === 0
    if (asRoot && !mayMount()) return context.skip('root that may not mount can write everything')

    set(instances, 128)
    chmodSync(join(root, instances), 0o444)

    // Root can write in spite of file modes, but not to a read-only mount.
    if (asRoot) {
      execFileSync('mount', ['--bind', '-o', 'ro', join(root, instances), join(root, instances)])
    }
    try {
      await raise(3)
      expect(events).toEqual([])

      const { problem } = await catchProblemError(raise(7))
      expect(problem).toMatchObject({
        code: 'Q3507',
        data: {
          name: 'fs.inotify.max_user_instances',
          now: 128,
          needed: 180,
          wanted: 8192,
          machines: 7,
        },
      })
    } finally {
      if (asRoot) execFileSync('umount', [join(root, instances)])
    }
  })
})
