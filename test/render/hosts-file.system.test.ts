import { execFileSync, spawnSync } from 'node:child_process'
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { guestFile } from '../../src/package.js'
import { mayMount } from '../machine/support/may-mount.js'

const block = '# quorate begin prod\n10.0.0.1 cp-1\n# quorate end prod\n'

describe.runIf(mayMount())('/etc/hosts on a machine', () => {
  let dir = ''
  const tempPath = (path: string): string => join(dir, path)

  /** Runs the network script with scratch directories for /etc and /run, after `first`. */
  const run = (first = '') => {
    const script = `set -e; exec 3<${dir}/network; mount --bind ${dir}/etc /etc; mount --bind ${dir}/run /run; ${first}
PATH=/run:$PATH CLUSTER=prod ADDRESS=10.0.0.1 sh /dev/fd/3`
    return spawnSync(
      'unshare',
      ['--mount', '--net', '--propagation', 'private', 'sh', '-c', script],
      { encoding: 'utf8' },
    )
  }

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-hosts-file-'))
    for (const directory of ['run', 'etc/quorate']) {
      mkdirSync(tempPath(directory), { recursive: true })
    }
    execFileSync('sh', ['-c', `cp -a /etc/alternatives /etc/ld.so.* ${dir}/etc/`])
    for (const name of ['sysctl', 'ip', 'nft', 'modprobe']) {
      writeFileSync(tempPath(`run/${name}`), '#!/bin/sh\n', { mode: 0o755 })
    }
    writeFileSync(tempPath('network'), guestFile('services/network.sh'))
    writeFileSync(tempPath('etc/quorate/hosts'), block)
    writeFileSync(tempPath('etc/hosts'), '127.0.0.1 localhost\n')
  })

  afterEach(() => rmSync(dir, { recursive: true, force: true }))

  it('does not fail the network service if it cannot be written', () => {
    const { status, stderr } = run('mount --bind -o ro /etc/hosts /etc/hosts')
    expect(stderr).toContain('/etc/hosts does not list the machines')
    expect(status).toBe(0)
  })

  it('stays a link, and keeps a last line without a newline', () => {
    writeFileSync(tempPath('etc/hosts'), '10.0.0.9 git')
    renameSync(tempPath('etc/hosts'), tempPath('etc/hosts.managed'))
    symlinkSync('hosts.managed', tempPath('etc/hosts'))
    run()

    expect(lstatSync(tempPath('etc/hosts')).isSymbolicLink()).toBe(true)
    expect(readFileSync(tempPath('etc/hosts'), 'utf8')).toBe(`10.0.0.9 git\n${block}`)
  })

  it('is written only if the machines differ', () => {
    const userLines = '10.0.0.9 git\n'
    writeFileSync(tempPath('etc/hosts'), block + userLines)
    run()
    expect(readFileSync(tempPath('etc/hosts'), 'utf8')).toBe(block + userLines)

    writeFileSync(tempPath('etc/hosts'), block.replace('cp-1', 'old') + userLines)
    run()
    expect(readFileSync(tempPath('etc/hosts'), 'utf8')).toBe(userLines + block)
  })
})
