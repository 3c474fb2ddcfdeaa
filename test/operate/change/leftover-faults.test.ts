import { mkdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import type { Lab } from '../../../src/lab/lab.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { Event } from '../../../src/model/event.js'
import type { Target } from '../../../src/operate/access/cluster-target.js'
import { runChange } from '../../../src/operate/change/path.js'
import { createLabProvider } from '../../../src/operate/provider/lab.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { startRun } from '../../../src/run/journal.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { buildChangeRecord, newStateForEachTest, root } from '../support/state-root.js'

newStateForEachTest()

const cluster = defaultCluster()

const targetWithFault = (): { target: Target; actions: string[] } => {
  const actions: string[] = []
  const fleet = fakeFleet(cluster.machines, (script, { name }) => {
    if (name !== 'cp-2') return undefined
    if (script.startsWith('# guest/faults/undo/find.sh')) {
      return { stdout: actions.includes('reverted') ? '' : 'fault f1 network cut\n' }
    }

    if (script.includes('/f1/end.sh')) actions.push('reverted')
    return undefined
  })

  const lab = {
    paths: labPaths(root, cluster.name),
    fleet,
    isRunning: async () => true,
  } as unknown as Lab

  const state = getStateDir(cluster.name, 'lab')
  mkdirSync(dirname(state.cluster), { recursive: true })
  return { target: { cluster, fleet, provider: createLabProvider(cluster, lab), state }, actions }
}

it('a change first reverts the faults that a killed drill left behind', async () => {
  const { target, actions } = targetWithFault()
  await writeApplied(target.state, buildChangeRecord(cluster))

  const events: Event[] = []
  const options = {
    ...startRun((event) => events.push(event)),
    signal: new AbortController().signal,
  }

  const work = async (): Promise<void> => void actions.push('changed')
  await runChange(
    { verb: 'apply', intent: { kind: 'apply' }, run: work, getOutcome: () => ({ changed: 1 }) },
    target,
    options,
  )

  expect(actions).toEqual(['reverted', 'changed'])

  const notes = events.flatMap((event) => (event.type === 'note' ? [event.text] : []))
  expect(notes).toEqual([expect.stringMatching(/^left by a drill, reverted: cp-2: network cut/)])
})

it('no drill starts during a change that was interrupted', async () => {
  const { target } = targetWithFault()
  await writeApplied(target.state, buildChangeRecord(cluster))

  const options = { ...startRun(), signal: new AbortController().signal }

  const drill = (force: boolean): Promise<string> =>
    runChange(
      {
        verb: 'drill',
        intent: { kind: 'drill', force },
        run: async () => 'ran',
        getOutcome: () => ({ changed: 0 }),
      },
      target,
      options,
    )

  expect(await drill(false)).toBe('ran')

  await writeIntended(
    target.state,
    buildChangeRecord(cluster, { generation: 2, at: '2026-11-21T04:00:00.000Z' }),
  )

  await expect(drill(false)).rejects.toMatchObject({ problem: { code: 'Q6306' } })
  expect(await drill(true)).toBe('ran')

  rmSync(target.state.intended)
  expect(await drill(false)).toBe('ran')
})
