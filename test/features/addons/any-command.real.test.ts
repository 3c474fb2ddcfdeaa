import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { findBinaries } from '../../../src/bundle/ready.js'
import { defaults } from '../../../src/config/defaults.js'
import { createSeededRandom, toShuffled } from '../../../src/drill/faults/random.js'
import { contributeAddons } from '../../../src/features/addons/operate/scope.js'
import { runProcess } from '../../../src/machine/process.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { stepWork } from '../../../src/steps/work.js'
import { ApiServer } from '../../client/support/api-server.js'
import { EtcdCluster } from '../../client/support/etcd-cluster.js'
import { buildChangeRecord } from '../../operate/support/state-root.js'
import { demo } from '../../support/demo.js'
import { killChildProcess } from '../../support/kill-child.js'
import { addonFiles, drafts, extras, finished } from '../../support/shop/drafts.js'
import { findHelm } from '../../support/shop/helm.js'
import {
  addonRecords,
  isQuorateObject,
  listUnexpectedChanges,
  ownRecords,
  snapshotObjects,
} from '../../support/shop/snapshot.js'
import { createAddonContext, objects } from './support/addons.js'

// The part of test/machines/guards/random-commands.test.ts that needs no machines: what the steps of a command
// do to the objects of a cluster.

const dir = mkdtempSync(join(tmpdir(), 'quorate-any-command-'))
const state = getStateDir(demo.name, 'hosts', dir)
// No pod runs here, so only a workload without replicas becomes ready.
const files = addonFiles(dir, objects.widget('data', extras), 0)

const initialCluster = {
  ...demo,
  kubernetesVersion: defaults.kubernetesVersion,
  metrics: { enabled: true },
  addons: { ...files.addons, timeoutSeconds: 120 },
}

let etcd: EtcdCluster
let server: ApiServer
let controllers: ChildProcess
let kubectl: (...args: string[]) => Promise<string>

const settings = [
  {
    about: 'a stub domain',
    spec: { dns: { ...initialCluster.dns, stubDomains: { 'corp.example': ['10.99.0.253'] } } },
  },
  {
    about: 'labels',
    spec: {
      machines: initialCluster.machines.map((machine) => ({
        ...machine,
        labels: { rack: machine.zone },
      })),
    },
  },
  { about: 'no metrics', spec: { metrics: undefined } },
  { about: 'no DNS', spec: { dns: { ...initialCluster.dns, enabled: false } }, isBad: true },
  { about: 'no add-ons', spec: { addons: undefined }, isBad: true },
]

const scopeByCommand = { apply: 'all', 'another command': 'built-in', 'a restore': 'none' }

/** The steps of a command that change objects, in an order that their dependencies allow. */
const buildSteps = async (scope, cluster) => {
  const ctx = createAddonContext(server, undefined, { cluster, inService: async () => true })
  const { stages = [], work } = await contributeAddons({ cluster, state, ctx }, { addons: scope })
  const resolveSteps = (ids) => ids.map((id) => work[id] ?? stepWork[id])
  const clusterPhases = stages.flatMap(({ phases }) => phases).filter(({ on }) => on === 'cluster')

  return {
    ctx,
    waves: [
      resolveSteps(['cluster/nodes', 'cluster/objects']),
      resolveSteps(clusterPhases.map(({ id }) => id)),
    ],
  }
}

/** No guard runs before these steps, so each has to refuse by itself. */
const runSteps = async (scope, cluster) => {
  const { ctx, waves } = await buildSteps(scope, cluster)
  const plan = await Promise.all(waves.flat().map((step) => step.observe(ctx, '')))
  const failures = []

  for (const wave of waves) {
    await Promise.all(
      wave.map((step) =>
        step.run(ctx, '').catch((error) => failures.push(...(error.errors ?? [error]).map(String))),
      ),
    )
  }

  return { differences: plan.flatMap(({ differences = [] }) => differences), failures }
}

/** QUORATE_SEED gives another sequence. */
const seed = Number(process.env.QUORATE_SEED ?? 1)
const random = createSeededRandom(seed)

const cases = [
  ...drafts.map((draft) => ({
    command: 'apply',
    draft,
    setting: toShuffled(
      settings.filter(({ isBad }) => !isBad),
      random,
    )[0],
  })),
  ...Object.keys(scopeByCommand).flatMap((command) =>
    settings.map((setting) => ({ command, setting, draft: toShuffled(drafts, random)[0] })),
  ),
]

beforeAll(async () => {
  vi.stubEnv('PATH', `${dirname(await findHelm())}:${process.env.PATH}`)
  for (const kind of ['CACHE', 'CONFIG', 'DATA']) vi.stubEnv(`HELM_${kind}_HOME`, join(dir, 'helm'))

  const binaries = await findBinaries({ kubernetesVersion: defaults.kubernetesVersion })
  etcd = await EtcdCluster.start(binaries.etcd, 1)
  server = await ApiServer.start(binaries['kube-apiserver'], etcd)

  const kubeconfigFlag = `--kubeconfig=${await server.kubeconfig('user')}`
  kubectl = async (...args) =>
    (
      await runProcess([
        binaries.kubectl,
        kubeconfigFlag,
        `--cache-dir=${join(dir, 'kubectl')}`,
        ...args,
      ])
    ).stdout

  const args = [
    kubeconfigFlag,
    '--controllers=deployment,replicaset,garbagecollector',
    '--leader-elect=false',
    '--secure-port=0',
  ]

  controllers = spawn(binaries['kube-controller-manager'], args, { stdio: 'ignore' })
  await server.client.create(objects.crd)
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, buildChangeRecord(initialCluster))
  files.write(finished)

  expect((await runSteps('all', initialCluster)).failures).toEqual([])

  await server.client.create(objects.configMap('notes', 'of the user', extras))
}, 1_200_000)

afterAll(async () => {
  vi.unstubAllEnvs()
  if (controllers) await killChildProcess(controllers)
  await server?.stop()
  await etcd?.stop()
  rmSync(dir, { recursive: true })
})

for (const [index, { command, setting, draft }] of toShuffled(cases, random).entries()) {
  it(`${index + 1}. ${command} with ${setting.about} and ${draft.about} changes only what it names`, async () => {
    const isApply = command === 'apply'
    files.write(draft)

    const before = await snapshotObjects(kubectl)
    const { differences, failures } = await runSteps(scopeByCommand[command], {
      ...initialCluster,
      ...setting.spec,
    })
    const after = await snapshotObjects(kubectl)

    const output = `QUORATE_SEED=${seed}\nthe plan: ${differences.map(({ action, of }) => `${action} ${of}`).join(', ')}\n${failures.join('\n')}\n`

    const isPlanned = (name) =>
      differences.some(({ of }) => of === name) &&
      (isApply || (isQuorateObject(name) && (after.has(name) || !before.has(name))))

    const isAllowed = (name) =>
      isPlanned(name) || ownRecords.test(name) || (isApply && addonRecords.test(name))

    expect.soft(listUnexpectedChanges(isAllowed, before, after), output).toEqual([])

    const requiredObjects = [
      'Widget extras/data',
      'Namespace extras',
      'Deployment kube-system/coredns',
    ]
    expect
      .soft(
        requiredObjects.filter(
          (name) => !after.has(name) || after.get(name).includes('deletionTimestamp'),
        ),
        output,
      )
      .toEqual([])
    expect(failures.length > 0, output).toBe(isApply && (setting.isBad || !draft.isValid))
  })
}
