import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findTargetToBackUp, loadHostsTarget } from '../../../src/operate/access/find-target.js'
import { withDefaultsIfNew } from '../../../src/operate/defaults/switch-on.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { demo } from '../../support/demo.js'
import { buildChangeRecord, newStateForEachTest, root } from '../support/state-root.js'

newStateForEachTest()

const options = { name: 'demo', controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }

const writeFile = (hosts: boolean): string => {
  const text = renderInitialClusterFile({ ...options, hosts })
  writeFileSync(join(root, 'cluster.yaml'), text.replace(/^ {2}(timing|fastFailover): .*\n/gm, ''))
  return join(root, 'cluster.yaml')
}

const recordCluster = async (providerName): Promise<void> => {
  const state = getStateDir('demo', providerName)
  mkdirSync(state.dir, { recursive: true })
  writeFileSync(state.served, '')
  await writeApplied(state, buildChangeRecord(demo))
}

const load = async (file: string) =>
  (await withDefaultsIfNew(await loadHostsTarget(file, () => {}))).cluster

it('refuses the file of a lab for hosts, also if that lab exists', async () => {
  await recordCluster('lab')

  await expect(load(writeFile(false))).rejects.toMatchObject({
    problem: { code: problemCodes['file-describes-lab'] },
  })
})

it('accepts a file without ssh for a cluster that exists on hosts, and keeps its settings', async () => {
  await recordCluster('hosts')
  const { timing, fastFailover, security } = await load(writeFile(false))

  expect([timing, fastFailover, security]).toEqual(['fast', undefined, undefined])
})

it('gives new hosts the defaults, whatever a lab of that name has', async () => {
  await recordCluster('lab')

  expect(await load(writeFile(true))).toMatchObject({
    timing: 'standard',
    fastFailover: true,
    security: { encryptSecrets: true },
  })
})

it('gives a restore on another computer what the backup has', async () => {
  const inBackup = { ...demo, security: { encryptSecrets: true } }
  const { cluster } = await findTargetToBackUp(writeFile(true), () => {}, inBackup)

  expect([cluster.timing, cluster.fastFailover, cluster.security]).toEqual([
    'fast',
    undefined,
    { encryptSecrets: true },
  ])
})
