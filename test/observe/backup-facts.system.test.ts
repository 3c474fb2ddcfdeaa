import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { observeBackups } from '../../src/observe/backup-facts.js'
import { neverMs } from '../support/never.js'

/** Observes the directory share/prod after `setup`, in a mount namespace of its own. */
const observe = async (setup: string) => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-share-'))
  onTestFinished(() => rmSync(root, { recursive: true }))

  const prelude = `cd ${root}; mkdir -p bin share/prod; touch backup fstab
    export PATH=$PWD/bin:$PATH LIBMOUNT_FSTAB=$PWD/fstab
    stub() { printf '#!/bin/sh\\n%s\\n' "$2" > bin/$1; chmod +x bin/$1; }`

  const sh = (script: string) => {
    const localScript = script.replace(/\/(etc|var\/lib)\/quorate/g, root)
    return runProcess(['unshare', '--mount', 'sh'], {
      stdin: `${prelude}\n${setup}\n${localScript}`,
    })
  }

  const facts = await observeBackups(
    { name: 'cp-1', sh },
    { folder: `${root}/share/prod` },
    {
      deadlineMs: neverMs,
    },
  )
  const { machine, sinceMs, newestMs, outcome, ...findings } = facts
  expect(outcome).toBe('ok')
  return JSON.stringify(findings).replaceAll(root, '')
}

const declare = 'echo "none $PWD/share tmpfs nofail" > fstab'
const mount = 'mount -t tmpfs none share; mkdir share/prod'
const record = (folder: string, target: string): string =>
  `printf '%s\\n' $PWD/${folder} ${target} > backup-mount`
const backup = (day: number): string => `my-shop-2026010${day}T000000Z-1a2b3c4d.tar.gz.age`
const newest = `${record('share/prod', '/')}; echo ${backup(2)} > newest-backup`
const onAccess = (script: string): string => `stub stat '[ $1 = -c ] && echo 1 || { ${script}; }'`

it.each([
  ['a local directory', ''],
  ['a mounted share', `${declare}; ${mount}`],
  ['a slow share', onAccess('sleep 3')],
  ['a move to another directory', `${newest}; ${record('share/old', '$PWD/share')}`],
  ['a backup that a later one replaced', `${newest}; touch share/prod/${backup(3)}`],
])('accepts %s', async (_, setup) => {
  expect(await observe(setup)).toBe('{}')
})

it.each([
  ['a directory that was never created', 'rmdir share/prod', /does not exist.*"isAbsent":true/],
  ['a missing mount of /etc/fstab', declare, /is not mounted.*"mount \/share"/],
  [
    'a missing automount',
    `stub systemctl 'case $2 in *-share.automount) echo enabled; esac'`,
    /is not mounted.*"systemctl start \/share"/,
  ],
  ['a missing manual mount', record('share/prod', '$PWD/share'), /"isUndeclared":true/],
  ['a read-only share', `${mount}; mount -o remount,ro share`, /is read-only/],
  [
    'a stale share',
    `${declare}; ${mount}; ${onAccess('echo stat: Stale file handle >&2')}`,
    /Stale file handle.*umount --lazy \/share && mount \/share/,
  ],
  ['a share that hangs', onAccess('sleep 3600'), /has not responded/],
  ['a vanished backup', `${newest}; touch share/prod/${backup(1)}`, /vanishedBackup.*0102T/],
  ['a vanished directory', `${newest}; rmdir share/prod`, /does not exist/],
])('reports %s', async (_, setup, expected) => {
  expect(await observe(setup)).toMatch(expected)
})
