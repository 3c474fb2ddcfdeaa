import { mkdirSync, writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { listChangedFields } from '../../../../src/config/changed-fields.js'
import { defaultCluster } from '../../../../src/config/init.js'
import { createTarget } from '../../../../src/operate/access/cluster-target.js'
import { createHostsProvider } from '../../../../src/operate/provider/hosts.js'
import { planCluster } from '../../../../src/operate/reconcile/plan/build.js'
import {
  isHalfApplied,
  withoutOtherEdits,
} from '../../../../src/operate/reconcile/validation/other-edits.js'
import { writeApplied, writeIntended } from '../../../../src/operate/state/applied.js'
import { fakeWorld } from '../../support/fake-world.js'
import { buildChangeRecord, newStateForEachTest } from '../../support/state-root.js'

newStateForEachTest()
const cluster = defaultCluster()

const editedCluster = {
  ...cluster,
  kubernetesVersion: 'v1.36.3',
  machines: cluster.machines.slice(0, -1),
  kubelet: { config: { maxPods: 50 } },
}

describe('the add-ons in the plan of a command', () => {
  const plugin = {
    kind: 'manifest',
    path: '/plugin.yaml',
    text: 'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: plugin }\n',
  }

  const withAddons = {
    ...cluster,
    network: { ...cluster.network, plugin },
    addons: { localStorage: true },
  }

  const addonSteps = ['addons/built-in', 'addons/charts', 'addons/manifests', 'cluster/plugin']

  it.each([
    ['apply', { addons: 'all' }, true, addonSteps],
    ['an early part of apply', { addons: 'all', goal: withAddons }, true, ['cluster/plugin']],
    ['another command', {}, true, ['addons/built-in']],
    ['another command that completes the first build', {}, false, addonSteps],
    ['a recovery', { addons: 'none' }, true, ['cluster/plugin']],
  ])('%s', async (_, options, isBuilt, expected) => {
    const world = fakeWorld(withAddons)
    try {
      const session = await world.session(true)
      mkdirSync(session.state.dir, { recursive: true })
      if (isBuilt) {
        writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(withAddons)))
      }

      const { steps } = await planCluster(session, createHostsProvider(session.fleet), options)
      expect(
        steps
          .flatMap(({ id, state }) => (addonSteps.includes(id) && state !== 'done' ? [id] : []))
          .sort(),
      ).toEqual(expected)
    } finally {
      world.remove()
    }
  })
})

describe('a command that changes only keys', () => {
  const createAppliedTarget = async () => {
    const target = createTarget(editedCluster, 'hosts')
    mkdirSync(target.state.dir, { recursive: true })
    await writeApplied(target.state, buildChangeRecord(cluster))
    return target
  }

  it('keeps the version, the machines and the settings, and names the edits of the file', async () => {
    const notes = []
    const target = await withoutOtherEdits(await createAppliedTarget(), ({ text }) =>
      notes.push(text),
    )
    expect(target.cluster).toEqual(cluster)

    for (const expectedText of [
      'spec.kubernetesVersion',
      'spec.machines.w-2',
      'spec.kubelet',
      'quorate apply',
    ]) {
      expect(notes.join()).toContain(expectedText)
    }
  })

  it('distinguishes its own interruption from an interrupted apply', async () => {
    const target = await createAppliedTarget()
    await writeIntended(target.state, buildChangeRecord(cluster, { generation: 2 }))
    expect(await isHalfApplied(target)).toBe(false)

    await writeIntended(target.state, buildChangeRecord(editedCluster, { generation: 3 }))
    expect(await isHalfApplied(target)).toBe(true)
  })
})

it('an edit of a file that a setting names is a change, but a login or a default version is not', () => {
  const withPolicy = (text) => ({ ...cluster, localFiles: { '/policy.yaml': text } })
  expect(listChangedFields(withPolicy('a'), withPolicy('b'))).toEqual(['/policy.yaml'])

  const machines = cluster.machines.map((machine) => ({ ...machine, ssh: { user: 'other' } }))
  expect(
    listChangedFields(
      { ...cluster, kubernetesVersion: 'v1.36.3' },
      { ...cluster, machines, versionByDefault: true },
    ),
  ).toEqual([])
})
