import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { compilePause } from '../../src/bundle/pause.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-pause-'))
afterAll(() => rmSync(dir, { recursive: true }))

it('exits after -v, as the Job that kubeadm runs before an upgrade expects', async () => {
  await compilePause(dir)
  expect(execFileSync(join(dir, 'pause'), ['-v'], { encoding: 'utf8', timeout: 60_000 })).toBe(
    'pause\n',
  )
})
