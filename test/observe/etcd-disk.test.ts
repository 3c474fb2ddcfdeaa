import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import type { Machine } from '../../src/machine/machine.js'
import { runProcess } from '../../src/machine/process.js'
import { observeEtcdDisk } from '../../src/observe/etcd-disk.js'

/** Runs scripts on this computer. */
const machine: Pick<Machine, 'name' | 'sh'> = {
  name: 'cp-1',
  sh: (text, options) => runProcess(['sh', '-s'], { ...options, stdin: text }),
}

it('counts the slow disk syncs of etcd in the last ten minutes', async () => {
  const logs = mkdtempSync(join(tmpdir(), 'quorate-logs-'))
  try {
    expect(await observeEtcdDisk(machine, { deadlineMs: 10_000 }, logs)).toEqual([
      { machine: 'cp-1', slow: 0, longestMs: 0 },
    ])

    const line = (minutes: number, message: string): string =>
      `${new Date(Date.now() - minutes * 60_000).toISOString()} stderr F {"level":"warn","caller":"wal/wal.go:846",${message}}\n`

    const slowSyncMessage = (took: string): string =>
      `"msg":"slow fdatasync","took":"${took}","expected-duration":"1s"`

    const directory = join(logs, 'kube-system_etcd-cp-1_0123', 'etcd')
    mkdirSync(directory, { recursive: true })
    writeFileSync(
      join(directory, '0.log'),
      line(60, slowSyncMessage('9s')) + line(11, slowSyncMessage('8s')),
    )

    writeFileSync(
      join(directory, '1.log'),
      line(9, slowSyncMessage('1.5s')) +
        line(5, '"msg":"apply request took too long","took":"3s"') +
        line(1, slowSyncMessage('1m2s')),
    )

    expect(await observeEtcdDisk(machine, { deadlineMs: 10_000 }, logs)).toEqual([
      { machine: 'cp-1', slow: 2, longestMs: 62_000 },
    ])

    // A drill limited the disk until three minutes ago.
    const throttleMarker = join(logs, 'limited')
    writeFileSync(throttleMarker, '')
    utimesSync(throttleMarker, 0, Date.now() / 1000 - 180)
    expect(await observeEtcdDisk(machine, { deadlineMs: 10_000 }, logs, throttleMarker)).toEqual([
      { machine: 'cp-1', slow: 1, longestMs: 62_000 },
    ])
  } finally {
    rmSync(logs, { recursive: true, force: true })
  }
})
