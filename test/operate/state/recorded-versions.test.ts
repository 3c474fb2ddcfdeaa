import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { getDesiredBundleSpec, hasPinnedKubernetes } from '../../../src/bundle/bundle-spec.js'
import {
  completeVersions,
  getComponentVersions,
  withUpgradedComponents,
} from '../../../src/config/component-versions.js'
import { defaultCluster } from '../../../src/config/init.js'
import { toYaml } from '../../../src/config/to-yaml.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import { findRunningTarget } from '../../../src/operate/access/find-target.js'
import { warnOfNewerPins } from '../../../src/operate/defaults/newer-pins.js'
import { readApplied, recordApplied, recordIntended } from '../../../src/operate/state/applied.js'
import { getStateDir, type StateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { probePodSpec } from '../../../src/render/probe.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

const pinned = completeVersions()
const fleet = fakeFleet(defaultCluster().machines)
let state: StateDir

beforeEach(async () => {
  state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await openPki(state.pki)
})

/** The cluster that a command gets from a file with these fields. */
const resolve = (fields: Partial<Cluster> = {}): Cluster =>
  createTarget({ ...defaultCluster(), name: 'prod', ...fields }, 'hosts').cluster

const apply = async (cluster: Cluster, downloadDigests = {}): Promise<void> => {
  await recordIntended({ cluster, fleet, state, downloadDigests })
  await recordApplied({ cluster, fleet, state, downloadDigests })
}

const editRecord = (edit: (record: { cluster: Cluster }) => unknown): void => {
  const record = JSON.parse(readFileSync(state.cluster, 'utf8'))
  edit(record)
  writeFileSync(state.cluster, JSON.stringify(record))
}

const listWarnings = (cluster: Cluster): string[] => {
  const texts: string[] = []
  warnOfNewerPins(cluster, (event) => void (event.type === 'note' && texts.push(event.text)))
  return texts
}

it('a new cluster gets the pinned versions, and its second apply is no change', async () => {
  expect(getComponentVersions(resolve())).toEqual(pinned)
  await apply(resolve())
  await apply(resolve())

  expect(await readApplied(state)).toMatchObject({ generation: 1, cluster: resolve() })
  expect(listWarnings(resolve())).toEqual([])
})

it('a cluster whose record lists no versions has those of release 0.4.0', async () => {
  await apply(resolve())
  editRecord(({ cluster }) => delete cluster.heldVersions)
  await apply(resolve())

  expect(getComponentVersions(resolve())).toEqual({
    containerd: '2.4.2',
    runc: '1.5.2',
    etcd: '3.6.16',
    coredns: '1.14.7',
  })
  expect(readFileSync(state.cluster, 'utf8')).not.toContain('heldVersions')
})

it('a version of Kubernetes that was installed unpinned keeps its recorded binaries', async () => {
  await apply(resolve())
  expect(hasPinnedKubernetes(getDesiredBundleSpec(resolve()))).toBe(true)

  editRecord((record) => {
    delete record.cluster.heldVersions
    Object.assign(record, { kubernetesDigests: { [record.cluster.kubernetesVersion]: 'sha256:a' } })
  })
  await apply(withUpgradedComponents(resolve()))
  expect(hasPinnedKubernetes(getDesiredBundleSpec(resolve()))).toBe(false)
})

it('neither an absent field nor an upgrade downgrades a component', async () => {
  await apply(resolve({ componentVersions: { runc: '1.5.90' } }))

  expect(getComponentVersions(resolve()).runc).toBe('1.5.90')
  expect(getComponentVersions(withUpgradedComponents(resolve())).runc).toBe('1.5.90')
  expect(getComponentVersions(resolve({ componentVersions: { runc: '1.5.1' } })).runc).toBe('1.5.1')
})

it('an older version stays until an upgrade, which every later command continues', async () => {
  const named = { componentVersions: { runc: '1.5.0', etcd: '3.6.1' } }
  await apply(resolve(named))
  expect(listWarnings(resolve(named))).toEqual([
    expect.stringContaining('remove spec.componentVersions.runc, spec.componentVersions.etcd, and'),
  ])
  expect(getComponentVersions(withUpgradedComponents(resolve(named))).runc).toBe('1.5.0')

  await apply(resolve())
  expect(listWarnings(resolve())).toEqual([
    `newer versions, which may have security fixes: runc ${pinned.runc} (now 1.5.0), etcd ${pinned.etcd} (now 3.6.1). To install them, run quorate upgrade --to ${resolve().kubernetesVersion}`,
  ])
  expect(toYaml(resolve())).not.toContain('1.5.0')
  expect(getComponentVersions(withUpgradedComponents(resolve(), ['etcd']))).toEqual({
    ...pinned,
    runc: '1.5.0',
  })

  const { cluster } = createTarget(withUpgradedComponents(resolve()), 'hosts')
  await recordIntended({ cluster, fleet, state })
  expect(getComponentVersions(resolve())).toEqual(pinned)
})

it('another minor version of etcd starts with its pinned patch', async () => {
  await apply(resolve({ componentVersions: { etcd: '3.6.90' } }))
  expect(getComponentVersions(resolve({ etcd: { version: '3.7' } })).etcd).toBe(
    completeVersions({}, '3.7').etcd,
  )
})

it('the first digest of a download stays on record', async () => {
  await apply(resolve(), { a: '1' })
  await apply(resolve())
  expect(await readApplied(state)).toMatchObject({ generation: 1, downloadDigests: { a: '1' } })

  await apply(resolve(), { a: '2', b: '3' })
  expect((await readApplied(state))?.downloadDigests).toEqual({ a: '1', b: '3' })
})

it('a cluster that a later release has upgraded can be read, by its name and its file', async () => {
  const cluster = resolve({ kubernetesVersion: 'v1.60.1', versionByDefault: undefined })
  const file = join(state.dir, 'cluster.yaml')
  writeFileSync(file, toYaml(cluster))
  await expect(findRunningTarget(file, () => {})).rejects.toThrow()

  await apply(cluster)
  editRecord(({ cluster }) => Object.assign(cluster.etcd, { version: '3.20' }))

  for (const argument of ['prod', file]) {
    const { cluster: found } = await findRunningTarget(argument, () => {})
    expect(found.kubernetesVersion).toBe('v1.60.1')
    expect(JSON.stringify(probePodSpec(found))).toContain('agnhost:')
    expect(listWarnings(found)).toEqual([])
  }
})
