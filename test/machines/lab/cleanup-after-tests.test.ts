import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { packageFile } from '../../../src/package.js'
import { labState } from '../../support/lab/lab-state.js'
import { findLabLeftovers, hostNetwork } from '../../support/lab/traces.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-left-'))
afterAll(() => rmSync(dir, { recursive: true }))

describe('a test file that creates machines', () => {
  it.each(['fails', 'killed', 'orphaned'])(
    'leaves nothing on this computer if the process ends this way: %s',
    async (failureMode) => {
      const before = hostNetwork()
      const [name, tracesFile] = [`t-left-${failureMode}`, join(dir, failureMode)]

      // Without the variables that vitest sets for its workers, because this process is one of
      // them.
      const env = Object.fromEntries(
        Object.entries(process.env).filter(([key]) => !key.startsWith('VITEST')),
      )

      const vitest = spawnSync(
        packageFile('node_modules/.bin/vitest'),
        ['run', '--root', join(import.meta.dirname, '../../support/lab/failing')],
        {
          env: { ...env, HOW: failureMode, NAME: name, FOUND: tracesFile },
          encoding: 'utf8',
        },
      )

      expect(vitest.status, vitest.stdout + vitest.stderr).toBe(1)

      const { root, traces } = JSON.parse(readFileSync(tracesFile, 'utf8')) as {
        root: string
        traces: string[]
      }

      expect(traces.map((trace) => trace.split(' ')[0])).toEqual(
        expect.arrayContaining(['process', 'mount', 'cgroup']),
      )

      // Its cleanup process is dead too, so the next test cleans up.
      if (failureMode === 'orphaned') await labState().clean()
      await expect
        .poll(() => [...findLabLeftovers(name, root), ...(existsSync(root) ? [root] : [])], {
          timeout: 20_000,
        })
        .toEqual([])
      expect(hostNetwork()).toBe(before)
    },
  )
})
