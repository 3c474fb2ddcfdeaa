import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { detectCgroups } from '../../src/lab/detect-cgroups.js'

/**
 * Uses a temporary directory instead of the root directory. Tests with real machines cover the
 * kernel's own files (test/machines).
 */
describe('control groups of a lab', () => {
  let root: string

  const file = (path: string, content = ''): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }

  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const groups = () => detectCgroups('quorate-a-b', root)
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'q-cgroups-'))
  })
  afterEach(() => rmSync(root, { recursive: true, force: true }))

  it('use systemd scopes with version 2', async () => {
    file('sys/fs/cgroup/cgroup.controllers', 'cpu memory')
    file('run/systemd/system/x')

    const scope = 'sys/fs/cgroup/quorate_a_b.slice/quorate-a-b_cp-1.scope'
    file(`${scope}/cgroup.procs`, '12\n')
    file(`${scope}/payload/cgroup.procs`)
    file(`${scope}/payload/init.scope/cgroup.procs`, '13\n14\n')

    expect(groups().listProcesses('cp-1')).toEqual([12, 13, 14])

    await groups().setFrozen('cp-1', true)
    expect(read(`${scope}/cgroup.freeze`)).toBe('1')

    await groups().setFrozen('cp-1', false)
    expect(read(`${scope}/cgroup.freeze`)).toBe('0')

    const launch = groups().launch('cp-1', 8, ['systemd-nspawn', "it's"])
    expect(launch).toContain('quorate_a_b.slice fail 1 CPUWeight t 800 0')
    expect(launch).toContain(
      '--slice=quorate_a_b.slice --unit=quorate-a-b_cp-1.scope -p Delegate=yes',
    )
    expect(launch).toMatch(/-p CPUWeight=800 systemd-nspawn 'it'\\''s'$/)
  })

  it('are created directly with version 2 if systemd is not running', async () => {
    file('sys/fs/cgroup/cgroup.controllers', 'cpu memory')
    file('sys/fs/cgroup/quorate-a-b/cp-1/cgroup.procs', '12\n')
    expect(groups().listProcesses('cp-1')).toEqual([12])

    await groups().setFrozen('cp-1', true)
    await groups().setWeight('cp-1', 8)
    expect(read('sys/fs/cgroup/quorate-a-b/cp-1/cgroup.freeze')).toBe('1')
    expect(read('sys/fs/cgroup/quorate-a-b/cp-1/cpu.weight')).toBe('800')
  })

  it('move the processes of a container to their own group first, because the kernel requires it', async () => {
    file('sys/fs/cgroup/cgroup.controllers', 'cpu memory')
    file('sys/fs/cgroup/cgroup.type', 'domain')
    file('sys/fs/cgroup/cgroup.procs', '1\n17\n')
    file('sys/fs/cgroup/quorate-a-b/cgroup.controllers', 'cpu memory')
    execFileSync('sh', ['-c', groups().launch('cp-1', 1, ['true'])])

    expect(read('sys/fs/cgroup/init/cgroup.procs')).toBe('17\n')
    expect(read('sys/fs/cgroup/cgroup.subtree_control')).toBe('+memory\n')
    expect(read('sys/fs/cgroup/quorate-a-b/cgroup.subtree_control')).toBe('+memory\n')
    expect(existsSync(join(root, 'sys/fs/cgroup/quorate-a-b/init'))).toBe(false)
  })

  it('use version 1 on a hybrid system, which also has an empty version 2', async () => {
    for (const controller of ['cpu', 'cpuset', 'freezer', 'pids']) {
      file(`sys/fs/cgroup/${controller}/cgroup.procs`)
    }
    file('sys/fs/cgroup/unified/cgroup.controllers')
    file('sys/fs/cgroup/unified/cgroup.procs')
    file('run/systemd/system/x')
    for (const controller of ['cpu', 'freezer', 'pids']) {
      file(`sys/fs/cgroup/${controller}/quorate-a-b/cp-1/cgroup.procs`, '12\n')
    }

    expect(groups().listProcesses('cp-1')).toEqual([12])

    await groups().setFrozen('cp-1', true)
    await groups().setWeight('cp-1', 8)
    expect(read('sys/fs/cgroup/freezer/quorate-a-b/cp-1/freezer.state')).toBe('FROZEN')
    expect(read('sys/fs/cgroup/cpu/quorate-a-b/cp-1/cpu.shares')).toBe('8192')
  })
})
