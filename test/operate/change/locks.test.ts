import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import type { Event } from '../../../src/model/event.js'
import { withLocalLocks } from '../../../src/operate/change/locks.js'
import { getJournalPath } from '../../../src/operate/state/state.js'
import { startRun } from '../../../src/run/journal.js'
import { newStateForEachTest } from '../state-root.js'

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
