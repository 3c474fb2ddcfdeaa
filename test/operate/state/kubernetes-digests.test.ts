import { mkdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import {
  readApplied,
  readRecordedDigest,
  recordApplied,
  recordIntended,
} from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { appliedPath, intendedPath } from '../../../src/render/identity.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

it('a cluster records the binary digests of its current and previous version, also on its hosts', async () => {
  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await openPki(state.pki)

  const fleet = fakeFleet(defaultCluster().machines)

  const change = (kubernetesVersion: string, kubernetesDigest?: string) => ({
    cluster: { ...defaultCluster(), name: 'prod', kubernetesVersion },
    fleet,
    state,
    kubernetesDigest,
  })

  const readHostDigests = async (path: string) =>
    JSON.parse(await fleet.machine('cp-1').read(path)).kubernetesDigests

  const apply = async (version: string, digest?: string) => {
    await recordIntended(change(version, digest))
    await recordApplied(change(version, digest))
    return readHostDigests(appliedPath)
  }

  await recordIntended(change('v1.35.1'))
  await recordIntended(change('v1.35.1', 'a'))
  expect([await readRecordedDigest(state, 'v1.35.1'), await readHostDigests(intendedPath)]).toEqual(
    ['a', { 'v1.35.1': 'a' }],
  )
  expect(await apply('v1.35.1', 'a')).toEqual({ 'v1.35.1': 'a' })

  const { generation } = await readApplied(state)
  expect([await apply('v1.35.1', 'a'), await apply('v1.35.1')]).toEqual([
    { 'v1.35.1': 'a' },
    { 'v1.35.1': 'a' },
  ])
  expect(await readApplied(state)).toMatchObject({ generation })

  expect(await apply('v1.35.2', 'b')).toEqual({ 'v1.35.1': 'a', 'v1.35.2': 'b' })
  expect(await apply('v1.35.1', 'a')).toEqual({ 'v1.35.1': 'a' })
  expect(await apply('v1.36.3')).toEqual({ 'v1.35.1': 'a' })
  // Earlier releases refuse a record with this field.
  expect(await apply('v1.37.3')).toBeUndefined()
})
