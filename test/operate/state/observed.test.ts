import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { buildObservedCluster } from '../../../src/discover/observed-cluster.js'
import { findRunningTarget, openReadOnlySession } from '../../../src/operate/access/find-target.js'
import { withLocalLocks } from '../../../src/operate/change/locks.js'
import { prepareMove, prepareRemove } from '../../../src/operate/commands/edit-machines.js'
import { apply, forget, plan, planRotation } from '../../../src/operate/index.js'
import { readObserved, writeObserved } from '../../../src/operate/state/observed.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { healthyDiscovery } from '../../doctor/live/support/discoveries.js'

const options = { emit: () => {}, listen: () => () => {}, signal: new AbortController().signal }
const credentials = { api: { ca: 'ca', cert: 'cert', key: 'key' } }
const cluster = buildObservedCluster(healthyDiscovery(), 'shop', ['admin@cp-1'])
let root: string

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'q-observed-'))
  vi.stubEnv('QUORATE_STATE', root)
  await writeObserved(getStateDir('shop', 'hosts'), { cluster, credentials })
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true })
})

it('an observed cluster is found by its name, with its credentials and without CAs', async () => {
  const session = await openReadOnlySession(await findRunningTarget('shop', options.emit), options)
  await session.close()

  expect(session).toMatchObject({ cluster, credentials, pki: undefined })
  expect([...session.connections.apiServers.keys()]).toEqual(['cp-1', 'cp-2', 'cp-3'])
  expect(statSync(session.state.observed).mode & 0o777).toBe(0o600)
})

it('refuses changes, and names the command that takes it over', async () => {
  const work = vi.fn(async () => {})
  const runWithLocks = (commandName: string, lockOptions = {}) =>
    withLocalLocks(
      commandName,
      [{ cluster, state: { providerName: 'hosts' } }],
      { ...options, ...lockOptions },
      work,
      () => ({
        changed: 0,
      }),
    )

  for (const command of [
    () => apply('shop', options),
    () => plan('shop', options),
    () => planRotation('shop', undefined, options),
    () => prepareRemove('shop', ['w-1']),
    () => prepareMove('shop', 'w-1', '10.0.0.9'),
    () => runWithLocks('etcd defrag'),
    () => runWithLocks('backup prune'),
  ]) {
    await expect(command()).rejects.toMatchObject({
      problem: { code: 'Q8301', data: { host: 'admin@cp-1' } },
    })
  }

  expect(work).not.toHaveBeenCalled()

  await runWithLocks('any name', { allowsObserved: true })
  expect(work).toHaveBeenCalled()
})

it('is forgotten with its credentials, but not after a takeover', async () => {
  const state = getStateDir('shop', 'hosts')
  writeFileSync(state.cluster, '{}')
  expect(await readObserved(state)).toBeUndefined()
  await expect(forget('shop', options)).rejects.toMatchObject({ problem: { code: 'Q8305' } })

  rmSync(state.cluster)
  await forget('shop', options)
  expect(existsSync(state.dir)).toBe(false)
})

it('does not read the record of a later format', async () => {
  const state = getStateDir('shop', 'hosts')
  writeFileSync(state.observed, readFileSync(state.observed, 'utf8').replace('"v": 1', '"v": 2'))

  await expect(readObserved(state)).rejects.toMatchObject({ problem: { code: 'Q4053' } })
})
