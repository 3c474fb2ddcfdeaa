import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderPlan, renderPlanTable } from '../../src/cli/draw/plan.js'
import { selectGlyphs } from '../../src/cli/glyphs.js'
import { createPalette } from '../../src/cli/style.js'
import { defaultCluster, renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import type { Cluster, Role } from '../../src/model/cluster.js'
import { createTarget } from '../../src/operate/access/cluster-target.js'
import type { Session } from '../../src/operate/access/session.js'
import type { Baseline } from '../../src/operate/change/baseline.js'
import type { ChangeContext } from '../../src/operate/change/context.js'
import { runIdentityGuards, runPlanGuards } from '../../src/operate/change/guards.js'
import { observeServingState } from '../../src/operate/change/serving.js'
import {
  applyMachineChange,
  plan,
  prepareAdd,
  prepareMove,
  prepareRemove,
  prepareReplace,
  recover,
  renewCertificates,
} from '../../src/operate/index.js'
import { createHostsProvider } from '../../src/operate/provider/hosts.js'
import { planCluster } from '../../src/operate/reconcile/plan/build.js'
import { validateVersionChange } from '../../src/operate/reconcile/versions/kubernetes.js'
import { writeApplied, writeIntended } from '../../src/operate/state/applied.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { startRun } from '../../src/run/journal.js'
import { baselineOf, fails, namesOf, planWith } from './baseline.js'
import {
  changeOptions,
  dryRunOf,
  fakeHosts,
  ownedBy,
  recordServing,
  thrownBy,
} from './fake-hosts.js'
import { fakeWorld } from './fake-world.js'
import { changeOf, newStateForEachTest, root } from './state-root.js'

newStateForEachTest()

const [old, next] = ['v1.36.3', 'v1.37.3']
const text = renderInitialClusterFile({
  name: 't-version',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
const { cluster = defaultCluster() } = loadCluster(text, 'new.yaml')
const options = { emit: () => {}, signal: new AbortController().signal }

/** A change from one version to another in a cluster with a failed check. */
const unhealthy = (from: string, to: string, more: Partial<Baseline> = {}): Baseline =>
  baselineOf(
    { kind: 'apply', version: 'any' },
    {
      cluster: { ...cluster, kubernetesVersion: to },
      checks: [fails('nodes/ready', 'w-1')],
      ...more,
    },
    { ...cluster, kubernetesVersion: from },
  )

const refused = (baseline: Baseline): string[] =>
  namesOf([...runIdentityGuards(baseline), ...runPlanGuards(baseline, planWith(), {})])

it('a return to the previous version only requires an API server, because it is often a repair', async () => {
  const baseline = unhealthy(next, old)

  const validate = (ready: boolean) =>
    validateVersionChange({
      baseline,
      session: async () => ({ ctx: { api: async () => (ready ? {} : undefined) } }),
    } as unknown as ChangeContext)

  expect([refused(baseline), await validate(true)]).toEqual([[], []])
  await expect(validate(false)).rejects.toThrow('Q4')
})

it('an upgrade does not leave a kubelet more than three minor versions behind', async () => {
  const keep = { kubelet: '/usr/bin/kubelet', cgroupDriver: 'systemd', kubeletVersion: 'v1.30.2' }
  const before = {
    ...cluster,
    kubernetesVersion: 'v1.33.4',
    machines: cluster.machines.map((machine) => ({ ...machine, keep })),
  }

  const validate = (kubernetesVersion: string) =>
    validateVersionChange({
      baseline: baselineOf(
        { kind: 'apply', version: 'any' },
        { cluster: { ...cluster, kubernetesVersion }, checks: [] },
        before,
      ),
      session: async () => ({ ctx: {} }),
    })

  expect(namesOf(await validate('v1.34.3'))).toEqual(['kubelets-too-old'])
  expect(await validate('v1.33.5')).toEqual([])
})

const previewOf = (change) =>
  dryRunOf(applyMachineChange(change, { ...changeOptions(), dryRun: true }))

describe('a file with a newer version', () => {
  it('is not applied unless all checks pass', () => {
    expect(refused(unhealthy(old, old))).toEqual([])
    expect(refused(unhealthy(old, next))).toEqual(['cluster-unhealthy'])
    expect(refused(unhealthy(old, next, { checks: [] }))).toEqual(['cluster-unhealthy'])
  })

  it('is applied without them after an interruption, because the machines run both versions', () => {
    const versionChange = { from: old, to: next, ended: false }
    const intended = changeOf(
      { ...cluster, kubernetesVersion: next },
      { generation: 2, versionChange },
    )

    expect(refused(unhealthy(old, next, { intended }))).toEqual([])
    expect(refused(unhealthy(old, old, { intended }))).toEqual([])
  })
})

it('new workers wait for the API servers in an upgrade, also in one that was interrupted', async () => {
  const { state } = createTarget(cluster, 'hosts')
  mkdirSync(state.dir, { recursive: true })

  const changeTo = async (kubernetesVersion: string) => {
    const session = {
      cluster: { ...cluster, kubernetesVersion },
      state,
      ctx: { facts: async () => undefined },
    } as unknown as Session

    return (await observeServingState(session, new Set())).versionChange
  }

  await writeApplied(state, changeOf({ ...cluster, kubernetesVersion: old }))
  expect([await changeTo(next), await changeTo(old)]).toEqual(['upgrade', undefined])

  const versionChange = { from: old, to: next, ended: false }
  await writeIntended(state, changeOf(cluster, { generation: 2, versionChange }))
  expect([await changeTo(next), await changeTo(old)]).toEqual(['upgrade', 'downgrade'])
})

describe('a new file for an older cluster', () => {
  const existing = async (place: 'lab' | 'hosts'): Promise<string> => {
    const state = getStateDir(cluster.name, place)
    mkdirSync(state.dir, { recursive: true })
    await writeApplied(state, changeOf({ ...cluster, kubernetesVersion: old }))

    const file = join(root, 'new.yaml')
    writeFileSync(file, text)
    return file
  }

  it('upgrades the cluster with no command that has another purpose', async () => {
    const file = await existing('lab')
    const all = { ...startRun(), ...options, source: 'auto' } as const
    const remains = {
      cluster: cluster.name,
      members: 3,
      copies: [],
      damaged: [],
      unexamined: [],
      empty: [],
      silent: [],
    }

    const commands = {
      'machine add': async () =>
        applyMachineChange(await prepareAdd(file, { machines: [{ name: 'w-9' }] }), all),
      'machine remove': async () => applyMachineChange(await prepareRemove(file, ['w-2']), all),
      'machine replace': async () => applyMachineChange(await prepareReplace(file, 'w-1'), all),
      'machine replace --address': async () =>
        applyMachineChange(await prepareMove(file, 'w-1', '10.99.0.99'), all),
      recover: () => recover(file, remains, cluster.name, all),
    }

    for (const [verb, command] of Object.entries(commands)) {
      await expect(command(), verb).rejects.toMatchObject({
        problem: { code: 'Q4158', data: { from: old, to: next, file } },
      })
    }
    expect(readFileSync(file, 'utf8')).toBe(text)

    writeFileSync(file, text.replace(next, old))
    expect(
      (await previewOf(await prepareAdd(file, { machines: [{ name: 'w-9' }] }))).refusals,
    ).toEqual([])
  })

  it('does not stop these commands while an interrupted upgrade continues', async () => {
    const file = await existing('lab')
    const versionChange = { from: old, to: next, ended: false }
    await writeIntended(
      getStateDir(cluster.name, 'lab'),
      changeOf(cluster, { generation: 2, versionChange }),
    )

    const planned = await previewOf(await prepareReplace(file, 'w-1'))
    expect(planned).toMatchObject({ version: { from: old, to: next }, refusals: [] })
  })

  it('is no reason to return to the older version if another operator has upgraded the cluster', async () => {
    const owner = await recordServing(cluster)
    const file = await existing('hosts')
    const applied = JSON.stringify(changeOf(cluster, { generation: 2, at: '2026-12-25T10:00:00Z' }))
    fakeHosts(ownedBy(`${owner}applied ${applied}\n`))

    expect(await thrownBy(renewCertificates(file, changeOptions()))).toMatchObject([
      { code: 'Q4050' },
    ])
  })

  it('is an upgrade for apply, which the plan shows first', async () => {
    const file = await existing('lab')
    const { plan: planned } = await plan(file, options)
    expect(planned.version).toEqual({ from: old, to: next })

    const style = { glyphs: selectGlyphs({}), palette: createPalette(false), columns: 80 }
    for (const first of [
      renderPlan(planned, style)[0],
      renderPlanTable(planned, style).split('\n')[0],
    ]) {
      expect(first).toContain(`${old} becomes ${next}`)
    }
  })
})

it('a return to an older version adds no control plane, unless an unfinished change has begun with it', async () => {
  const added = { name: 'cp-4', address: '10.99.0.24', roles: ['control-plane', 'etcd'] as Role[] }
  const larger: Cluster = {
    ...cluster,
    kubernetesVersion: old,
    machines: [...cluster.machines, added],
  }

  const world = fakeWorld(larger)
  try {
    const session = await world.session()
    mkdirSync(session.state.dir, { recursive: true })
    await writeApplied(session.state, changeOf({ ...cluster, kubernetesVersion: next }))
    await expect(planCluster(session, createHostsProvider(session.fleet))).rejects.toMatchObject({
      problem: { code: 'Q4163', data: { names: 'cp-4' } },
    })

    await writeIntended(
      session.state,
      changeOf({ ...larger, kubernetesVersion: next }, { generation: 2 }),
    )

    expect((await planCluster(session, createHostsProvider(session.fleet))).cluster).toBe(
      cluster.name,
    )
  } finally {
    world.remove()
  }
})
