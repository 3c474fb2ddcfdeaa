import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { getControlDir } from '../../../src/machine/control-dir.js'
import type { Snapshot } from '../../../src/model/snapshot.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { type Watcher, watchCluster } from '../../../src/operate/watch/watch.js'
import { openPki } from '../../../src/pki/pki.js'
import { buildChangeRecord, newStateForEachTest, root } from '../support/state-root.js'

// The cluster is a lab that does not run, so nothing is sent anywhere.
const name = 'watched-and-off'

const renderClusterFile = (workers: number): string =>
  renderInitialClusterFile({ name, controlPlanes: 1, workers, balancers: 1, zones: 1 })

let [file, stop] = ['', new AbortController()]
let watcher: Watcher | undefined

newStateForEachTest()

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  ;[file, stop, watcher] = [join(root, 'cluster.yaml'), new AbortController(), undefined]
  writeFileSync(file, renderClusterFile(1))
})

afterEach(async () => {
  await watcher?.close()
  vi.useRealTimers()
  rmSync(getControlDir(`lab/${name}`), { recursive: true, force: true })
})

const apply = async (workers: number): Promise<void> => {
  const [state, { cluster }] = [
    getStateDir(name, 'lab'),
    loadCluster(renderClusterFile(workers), file),
  ]
  if (!cluster) throw new Error('the file does not load')

  mkdirSync(state.dir, { recursive: true })
  await openPki(state.pki)
  writeFileSync(state.cluster, JSON.stringify(buildChangeRecord(cluster)))
}

const watch = async (): Promise<void> => {
  await apply(1)
  watcher = await watchCluster(file, { signal: stop.signal })
}

const eventually = (assertion: (snapshot: Snapshot) => void): Promise<void> =>
  vi.waitFor(
    () => {
      vi.advanceTimersByTime(5000)
      assertion(watcher.current())
    },
    { timeout: 30_000, interval: 100 },
  )

it('refuses a cluster that this computer has not built', async () => {
  await expect(watchCluster(file, stop)).rejects.toMatchObject({
    problem: { data: { cluster: name } },
  })
})

it('reports a cluster that is down, and leaves no timer when its signal aborts', async () => {
  await watch()
  await eventually(({ layers }) =>
    expect(layers.map(({ survives }) => survives)).toEqual([-1, -1, -1]),
  )

  expect(watcher.current().checks?.items.filter(({ verdict }) => verdict === 'True')).toEqual([])

  stop.abort()
  expect(vi.getTimerCount()).toBe(0)
}, 60_000)

it('reads the workloads only on request, and says why it cannot', async () => {
  await watch()
  const withoutImpact = watcher
  watcher = await watchCluster(file, { signal: stop.signal, impact: true })

  await eventually(({ impact }) =>
    expect(impact).toMatchObject({
      domains: [],
      unread: expect.arrayContaining([expect.stringContaining('pods')]),
    }),
  )

  expect(withoutImpact?.current().impact).toBeUndefined()
  await withoutImpact?.close()
}, 60_000)

it('survives an error in the file, and shows a new machine only when it is applied', async () => {
  await watch()
  writeFileSync(file, 'spec: [')
  await eventually(({ troubles }) => expect(troubles).toEqual([expect.stringContaining('Q1001')]))

  writeFileSync(file, renderClusterFile(2))
  await eventually(({ troubles }) => expect(troubles).toEqual([]))

  expect(watcher.current().machines).toHaveLength(3)

  await apply(2)
  await eventually(({ machines }) => expect(machines).toHaveLength(4))
}, 60_000)

it('waits for a cluster that was removed, and watches the next one', async () => {
  await watch()
  rmSync(getStateDir(name, 'lab').dir, { recursive: true })
  await eventually(({ troubles }) =>
    expect(troubles).toEqual([expect.stringContaining('cannot watch the cluster')]),
  )

  await apply(1)
  await eventually(({ troubles }) => expect(troubles).toEqual([]))
}, 60_000)
