import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { builtInCluster, defaultCluster } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { toYaml } from '../../../src/config/to-yaml.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { hintContext } from '../../../src/model/hint-context.js'
import { type ProblemError, problem } from '../../../src/model/problem.js'
import {
  chooseProviderName,
  createTarget,
  withCurrentAccess,
} from '../../../src/operate/access/cluster-target.js'
import { findTarget } from '../../../src/operate/access/find-target.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getDrillsDir, getStateDir } from '../../../src/operate/state/state.js'
import { buildChangeRecord } from '../support/state-root.js'

let root = ''

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-place-'))
  vi.stubEnv('QUORATE_STATE', root)
  Object.assign(hintContext, { place: undefined, file: undefined })
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true, force: true })
})

it('finds the hosts of an earlier apply, even if the file has no SSH settings', () => {
  const cluster = defaultCluster()
  expect(chooseProviderName(cluster)).toBe('lab')
  mkdirSync(getStateDir(cluster.name, 'hosts').dir, { recursive: true })
  expect(chooseProviderName(cluster)).toBe('hosts')
})

it('does not guess between a lab and hosts with the same file or name', async () => {
  const cluster = defaultCluster()

  const findProviderName = (providerName?: 'hosts') =>
    findTarget(cluster.name, () => {}, providerName).then(
      ({ state }) => state.providerName,
      (error: ProblemError) => error.problem.code,
    )

  for (const state of [getStateDir(cluster.name, 'hosts'), getStateDir(cluster.name, 'lab')]) {
    mkdirSync(state.dir, { recursive: true })
    await writeApplied(state, buildChangeRecord(cluster))
  }

  expect(() => chooseProviderName(cluster)).toThrow(
    expect.objectContaining({ problem: expect.objectContaining({ code: 'Q4052' }) }),
  )
  expect([await findProviderName(), await findProviderName('hosts')]).toEqual(['Q4052', 'hosts'])

  vi.stubEnv('QUORATE_PLACE', 'lab')
  expect([
    chooseProviderName(cluster),
    await findProviderName(),
    await findProviderName('hosts'),
  ]).toEqual(['lab', 'lab', 'hosts'])

  vi.stubEnv('QUORATE_PLACE', 'host')
  expect(await findProviderName()).toBe('Q4903')
})

it('makes hints name the right command for the provider', () => {
  const getHint = (): string => getProblemTexts(problem('etcd-member-is-learner')).remedy
  expect(getHint()).toBe('quorate apply (in a lab: quorate up)')

  createTarget(defaultCluster(), 'lab')
  expect(getHint()).toBe('quorate up')

  createTarget(defaultCluster(), 'hosts')
  hintContext.file = 'prod.yaml'
  expect(getHint()).toBe('quorate apply prod.yaml')
})

it('keeps the Kubernetes version of a running cluster if its file names none', async () => {
  const { cluster = defaultCluster() } = loadCluster(
    toYaml(defaultCluster()).replace(/ *kubernetesVersion: .*\n/, ''),
    'x.yaml',
  )
  const getTargetVersion = (spec = cluster): string =>
    createTarget(spec, 'hosts').cluster.kubernetesVersion

  expect(getTargetVersion()).toBe(defaults.kubernetesVersion)

  const state = getStateDir(cluster.name, 'hosts')
  const recordVersion = (kubernetesVersion: string) =>
    writeApplied(state, buildChangeRecord({ ...cluster, kubernetesVersion }))

  mkdirSync(state.dir, { recursive: true })
  await recordVersion('v1.36.3')
  expect(getTargetVersion()).toBe('v1.36.3')
  expect(getTargetVersion({ ...builtInCluster(), name: cluster.name })).toBe('v1.36.3')
  expect(getTargetVersion(defaultCluster())).toBe(defaults.kubernetesVersion)

  // A later release may not include it any more. Another version would be an upgrade that nobody
  // asked for.
  await recordVersion('v1.30.0')
  expect(getTargetVersion()).toBe('v1.30.0')
})

it('stores drill results outside of the directory that is removed with the lab', () => {
  expect(relative(labPaths(root, 'demo').dir, getDrillsDir('demo', 'lab'))).toMatch(/^\.\./)
  expect(getDrillsDir('demo', 'lab')).not.toBe(getDrillsDir('demo', 'hosts'))
})

it('finds the nodes of a host cluster that has changed since the last change of the hosted one', () => {
  const buildHostedCluster = (host: Cluster): Cluster => ({
    ...defaultCluster(),
    kubernetesVersion: host.kubernetesVersion,
    hosted: {
      host,
      hostFile: '/host.yaml',
      replicas: 3,
      service: { type: 'NodePort', port: 30443 },
    },
  })

  const [previousHost, currentHost] = ['v1.36.3', 'v1.37.3'].map((kubernetesVersion) => ({
    ...builtInCluster(),
    kubernetesVersion,
  })) as [Cluster, Cluster]
  const running = withCurrentAccess(
    buildHostedCluster(currentHost),
    buildHostedCluster(previousHost),
  )

  expect([running.kubernetesVersion, running.hosted?.host]).toEqual([
    previousHost.kubernetesVersion,
    currentHost,
  ])
})
