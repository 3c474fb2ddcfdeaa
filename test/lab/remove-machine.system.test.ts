import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { removeMachine } from '../../src/lab/container.js'
import { labPaths } from '../../src/lab/paths.js'
import { mayMount } from '../machine/support/may-mount.js'

it.runIf(mayMount())('removes a machine whose state directory is a symbolic link', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'q-remove-'))
  const { root } = labPaths(join(dir, 'disk'), 't-remove').machine('m-1')
  mkdirSync(root, { recursive: true })
  symlinkSync(join(dir, 'disk'), join(dir, 'link'))
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', root])

  try {
    await removeMachine(labPaths(join(dir, 'link'), 't-remove'), 't-remove', 'm-1')
    expect(existsSync(root)).toBe(false)
  } finally {
    if (existsSync(root)) execFileSync('umount', [root])
    rmSync(dir, { recursive: true, force: true })
  }
})
