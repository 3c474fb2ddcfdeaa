import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import type { Event } from '../../../src/model/event.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import { withHostsLock, withLocalLocks } from '../../../src/operate/change/locks.js'
import { getJournalPath } from '../../../src/operate/state/state.js'
import { startRun } from '../../../src/run/journal.js'
import { changeOptions, fakeHosts } from '../support/fake-hosts.js'
import { newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

it('every change begins with run.started and ends with run.finished, also in the journal', async () => {
  const events: Event[] = []
  const run = startRun((event) => events.push(event))
  const prod = {
    cluster: { name: 'prod', machines: [{ name: 'cp-1' }] },
    state: { providerName: 'hosts' as const },
  }

  const work = async (): Promise<number> => {
    run.emit({ type: 'note', level: 'info', text: 'works' })
    return 2
  }

  await withLocalLocks('etcd defrag', [prod], run, work, (changed) => ({ ok: true, changed }))
  const fail = () => Promise.reject(new Error('stops'))
  await expect(
    withLocalLocks('heal', [prod], run, fail, () => ({ ok: true, changed: 0 })),
  ).rejects.toThrow('stops')

  expect(events).toMatchObject([
    {
      seq: 0,
      type: 'run.started',
      verb: 'etcd defrag',
      cluster: 'prod',
      place: 'hosts',
      machines: ['cp-1'],
    },
    { seq: 1, type: 'note' },
    { seq: 2, type: 'run.finished', verb: 'etcd defrag', ok: true, changed: 2 },
    { seq: 3, type: 'run.started', verb: 'heal' },
    { seq: 4, type: 'run.finished', verb: 'heal', ok: false },
  ])

  const journalLines = readFileSync(getJournalPath('prod', 'hosts'), 'utf8').trim().split('\n')
  expect(journalLines.map((line) => (JSON.parse(line) as Event).type)).toContain('run.started')
})

it('many requests can listen to the signal of a change on hosts without a warning', async () => {
  const size = { controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }
  const { cluster } = loadCluster(renderInitialClusterFile({ name: 'prod', ...size }), 'prod.yaml')
  fakeHosts()

  const emitWarning = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => emitWarning.mockRestore())

  const listen = async ({ signal }) => {
    for (let i = 0; i < 50; i++) signal.addEventListener('abort', () => {})
  }
  await withHostsLock('apply', createTarget(cluster, 'hosts'), changeOptions(), listen)

  expect(emitWarning).not.toHaveBeenCalled()
})
