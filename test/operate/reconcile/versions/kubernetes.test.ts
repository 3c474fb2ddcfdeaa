import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderPlan, renderPlanTable } from '../../../../src/cli/draw/plan.js'
import { selectGlyphs } from '../../../../src/cli/glyphs.js'
import { createPalette } from '../../../../src/cli/style.js'
import { defaultCluster, renderInitialClusterFile } from '../../../../src/config/init.js'
import { loadCluster } from '../../../../src/config/load.js'
import type { Cluster, Role } from '../../../../src/model/cluster.js'
import { createTarget } from '../../../../src/operate/access/cluster-target.js'
import type { Session } from '../../../../src/operate/access/session.js'
import type { Baseline } from '../../../../src/operate/change/baseline.js'
import type { ChangeContext } from '../../../../src/operate/change/context.js'
import { runIdentityGuards, runPlanGuards } from '../../../../src/operate/change/guards.js'
import { observeServingState } from '../../../../src/operate/change/serving.js'
import {
  applyMachineChange,
  plan,
  prepareAdd,
  prepareMove,
  prepareRemove,
  prepareReplace,
  recover,
  renewCertificates,
} from '../../../../src/operate/index.js'
import { createHostsProvider } from '../../../../src/operate/provider/hosts.js'
import { planCluster } from '../../../../src/operate/reconcile/plan/build.js'
import { validateVersionChange } from '../../../../src/operate/reconcile/versions/kubernetes.js'
import { writeApplied, writeIntended } from '../../../../src/operate/state/applied.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import { startRun } from '../../../../src/run/journal.js'
import { buildBaseline, failingCheck, listProblemNames, planWith } from '../../support/baseline.js'
import {
  captureDryRunPlan,
  captureProblems,
  changeOptions,
  fakeHosts,
  ownedBy,
  recordServing,
} from '../../support/fake-hosts.js'
import { fakeWorld } from '../../support/fake-world.js'
import { buildChangeRecord, newStateForEachTest, root } from '../../support/state-root.js'

newStateForEachTest()

const [old, next] = ['v1.36.3', 'v1.37.4']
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
const buildUnhealthyBaseline = (
  from: string,
  to: string,
  overrides: Partial<Baseline> = {},
): Baseline =>
  buildBaseline(
    { kind: 'apply', version: 'any' },
    {
      cluster: { ...cluster, kubernetesVersion: to },
      checks: [failingCheck('nodes/ready', 'w-1')],
      ...overrides,
    },
    { ...cluster, kubernetesVersion: from },
  )

const listRefusals = (baseline: Baseline): string[] =>
  listProblemNames([...runIdentityGuards(baseline), ...runPlanGuards(baseline, planWith(), {})])

it('a rollback to the previous version only requires an API server, because it is often a repair', async () => {
  const baseline = buildUnhealthyBaseline(next, old)

  const validate = (ready: boolean) =>
    validateVersionChange({
      baseline,
      session: async () => ({ ctx: { api: async () => (ready ? {} : undefined) } }),
    } as unknown as ChangeContext)

  expect([listRefusals(baseline), await validate(true)]).toEqual([[], []])
  await expect(validate(false)).rejects.toThrow('Q4')
})

it('an upgrade does not leave a kubelet more than three minor versions behind', async () => {
  const keep = { kubelet: '/usr/bin/kubelet', cgroupDriver: 'systemd', kubeletVersion: 'v1.30.2' }
  const running = {
    ...cluster,
    kubernetesVersion: 'v1.33.4',
    machines: cluster.machines.map((machine) => ({ ...machine, keep })),
  }

  const validate = (kubernetesVersion: string) =>
    validateVersionChange({
      baseline: buildBaseline(
        { kind: 'apply', version: 'any' },
        { cluster: { ...cluster, kubernetesVersion }, checks: [] },
        running,
      ),
      session: async () => ({ ctx: {} }),
    })

  expect(listProblemNames(await validate('v1.34.3'))).toEqual(['kubelets-too-old'])
  expect(await validate('v1.33.5')).toEqual([])
})

/** Use it on hosts. A dry run in a lab also requires root, free memory and a free subnet. */
const preview = (change) =>
  captureDryRunPlan(applyMachineChange(change, { ...changeOptions(), dryRun: true }))

describe('a file with a newer version', () => {
  it('is not applied unless all checks pass', () => {
    expect(listRefusals(buildUnhealthyBaseline(old, old))).toEqual([])
    expect(listRefusals(buildUnhealthyBaseline(old, next))).toEqual(['cluster-unhealthy'])
    expect(listRefusals(buildUnhealthyBaseline(old, next, { checks: [] }))).toEqual([
      'cluster-unhealthy',
    ])
  })

  it('is applied without them after an interruption, because the machines run both versions', () => {
    const versionChange = { from: old, to: next, ended: false }
    const intended = buildChangeRecord(
      { ...cluster, kubernetesVersion: next },
      { generation: 2, versionChange },
    )

    expect(listRefusals(buildUnhealthyBaseline(old, next, { intended }))).toEqual([])
    expect(listRefusals(buildUnhealthyBaseline(old, old, { intended }))).toEqual([])
  })
})

it('new workers wait for the API servers in an upgrade, also in one that was interrupted', async () => {
  const { state } = createTarget(cluster, 'hosts')
  mkdirSync(state.dir, { recursive: true })

  const observeVersionChange = async (kubernetesVersion: string) => {
    const session = {
      cluster: { ...cluster, kubernetesVersion },
      state,
      ctx: { facts: async () => undefined },
    } as unknown as Session

    return (await observeServingState(session, new Set())).versionChange
  }

  await writeApplied(state, buildChangeRecord({ ...cluster, kubernetesVersion: old }))
  expect([await observeVersionChange(next), await observeVersionChange(old)]).toEqual([
    'upgrade',
    undefined,
  ])

  const versionChange = { from: old, to: next, ended: false }
  await writeIntended(state, buildChangeRecord(cluster, { generation: 2, versionChange }))
  expect([await observeVersionChange(next), await observeVersionChange(old)]).toEqual([
    'upgrade',
    'downgrade',
  ])
})

describe('a new file for an older cluster', () => {
  const recordOldCluster = async (providerName: 'lab' | 'hosts'): Promise<string> => {
    const state = getStateDir(cluster.name, providerName)
    mkdirSync(state.dir, { recursive: true })
    await writeApplied(state, buildChangeRecord({ ...cluster, kubernetesVersion: old }))

    const file = join(root, 'new.yaml')
    writeFileSync(file, text)
    return file
  }

  it('is refused by commands that would upgrade the cluster as a side effect', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const file = await recordOldCluster('hosts')
    const newWorker = { machines: [{ name: 'w-9', address: '10.99.0.39' }] }
    const commandOptions = { ...startRun(), ...options, source: 'auto' } as const
    const survivingData = {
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
        applyMachineChange(await prepareAdd(file, newWorker), commandOptions),
      'machine remove': async () =>
        applyMachineChange(await prepareRemove(file, ['w-2']), commandOptions),
      'machine replace': async () =>
        applyMachineChange(await prepareReplace(file, 'w-1'), commandOptions),
      'machine replace --address': async () =>
        applyMachineChange(await prepareMove(file, 'w-1', '10.99.0.99'), commandOptions),
      recover: () => recover(file, survivingData, cluster.name, commandOptions),
    }

    for (const [commandName, command] of Object.entries(commands)) {
      await expect(command(), commandName).rejects.toMatchObject({
        problem: { code: 'Q4158', data: { from: old, to: next, file } },
      })
    }
    expect(readFileSync(file, 'utf8')).toBe(text)

    writeFileSync(file, text.replace(next, old))
    expect((await preview(await prepareAdd(file, newWorker))).refusals).toEqual([])
  })

  it('does not stop these commands while an interrupted upgrade continues', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const file = await recordOldCluster('hosts')
    const versionChange = { from: old, to: next, ended: false }
    await writeIntended(
      getStateDir(cluster.name, 'hosts'),
      buildChangeRecord(cluster, { generation: 2, versionChange }),
    )

    const planned = await preview(await prepareReplace(file, 'w-1'))
    expect(planned).toMatchObject({ version: { from: old, to: next }, refusals: [] })
  })

  it('does not cause a rollback to the older version if another operator has upgraded the cluster', async () => {
    const owner = await recordServing(cluster)
    const file = await recordOldCluster('hosts')
    const applied = JSON.stringify(
      buildChangeRecord(cluster, { generation: 2, at: '2026-12-25T10:00:00Z' }),
    )
    fakeHosts(ownedBy(`${owner}applied ${applied}\n`))

    expect(await captureProblems(renewCertificates(file, changeOptions()))).toMatchObject([
      { code: 'Q4050' },
    ])
  })

  it('is an upgrade for apply, which the plan shows first', async () => {
    const file = await recordOldCluster('lab')
    const { plan: planned } = await plan(file, options)
    expect(planned.version).toEqual({ from: old, to: next })

    const style = { glyphs: selectGlyphs({}), palette: createPalette(false), columns: 80 }
    for (const firstLine of [
      renderPlan(planned, style)[0],
      renderPlanTable(planned, style).split('\n')[0],
    ]) {
      expect(firstLine).toContain(`${old} becomes ${next}`)
    }
  })
})

it('a rollback to an older version adds no control plane, unless an unfinished change has begun with it', async () => {
  const newMachine = {
    name: 'cp-4',
    address: '10.99.0.24',
    roles: ['control-plane', 'etcd'] as Role[],
  }
  const largerCluster: Cluster = {
    ...cluster,
    kubernetesVersion: old,
    machines: [...cluster.machines, newMachine],
  }

  const world = fakeWorld(largerCluster)
  try {
    const session = await world.session()
    mkdirSync(session.state.dir, { recursive: true })
    await writeApplied(session.state, buildChangeRecord({ ...cluster, kubernetesVersion: next }))
    await expect(planCluster(session, createHostsProvider(session.fleet))).rejects.toMatchObject({
      problem: { code: 'Q4163', data: { names: 'cp-4' } },
    })

    await writeIntended(
      session.state,
      buildChangeRecord({ ...largerCluster, kubernetesVersion: next }, { generation: 2 }),
    )

    expect((await planCluster(session, createHostsProvider(session.fleet))).cluster).toBe(
      cluster.name,
    )
  } finally {
    world.remove()
  }
})

it('plans the final checks of a new version without running them', async () => {
  const world = fakeWorld(cluster)
  try {
    const session = await world.session()
    const provider = createHostsProvider(session.fleet)
    const { steps } = await planCluster(session, provider, {}, { isNewVersion: true })

    expect(steps.find(({ id }) => id === 'claims/hold')).toMatchObject({
      state: 'todo',
      reason: `the cluster does not run ${cluster.kubernetesVersion} yet`,
    })
  } finally {
    world.remove()
  }
})
