import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { pauseImage } from '../../../src/render/containerd.js'
import { pendingUnitsPath } from '../../../src/steps/pending-units.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { quorate } from '../../support/lab/quorate.js'
import { findHelm } from '../../support/shop/helm.js'

const name = 't-scope'
const lab = clusters(name)
const env = { PATH: `${dirname(await findHelm())}:${process.env.PATH}` }
const run = (...args) => lab.run(args, { env })
const ok = (...args) => lab.ok(args, { env })

const [controlPlane, worker] = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
]

const addons = { manifests: ['shop.yaml'], charts: [{ name: 'till', path: 'till' }] }

const fileWith = (overrides = {}) =>
  lab.file(name, {
    machines: [controlPlane, worker],
    security: { profile: 'hardened' },
    addons,
    ...overrides,
  })

const path = fileWith()
const get = async (...args) => (await lab.kubectl(path, 'get', ...args)).out
const readKubeletConfig = (host) => lab.ssh(path, host, 'cat /var/lib/kubelet/config.yaml')

const deployment = (app, image = pauseImage) =>
  stringify({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: app },
    spec: {
      selector: { matchLabels: { app } },
      template: {
        metadata: { labels: { app } },
        spec: { containers: [{ name: app, image, imagePullPolicy: 'Never' }] },
      },
    },
  })

const writeAddons = (manifest, template) => {
  lab.write('shop', manifest)
  writeFileSync(join(lab.cwd, 'till/templates/till.yaml'), template)
}

/**
 * Changes if a Deployment of the applications is created, changed or deleted, or if one of their
 * containers restarts.
 */
const readApplicationState = () =>
  Promise.all([
    get(
      'deployments',
      '-o',
      'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.generation}, {end}',
    ),
    get('pods', '-o', 'jsonpath={.items[*].status.containerStatuses[*].containerID}'),
  ])

let before = []

beforeAll(async () => {
  mkdirSync(join(lab.cwd, 'till/templates'), { recursive: true })
  writeFileSync(
    join(lab.cwd, 'till/Chart.yaml'),
    stringify({ apiVersion: 'v2', name: 'till', version: '1.0.0' }),
  )
  writeAddons(deployment('web'), deployment('till'))
  await ok('up', path)
  before = await readApplicationState()

  expect(before[1].split(' ')).toHaveLength(2)
})

describe('a setting with which the kubelet runs', () => {
  const readKubeletConfigs = () => Promise.all(['cp-1', 'w-1'].map(readKubeletConfig))

  const expectRolledBack = async (workingConfigs, cause) => {
    const { exit, err } = await run('up', path)
    expect([exit, err]).toEqual([1, expect.stringMatching(cause)])
    expect(err).toMatch(/runs\s+again\s+with\s+the\s+previous/)
    expect(await readKubeletConfigs()).toEqual(workingConfigs)

    await ok('check', fileWith())
    expect(await readApplicationState()).toEqual(before)
  }

  it('is rolled back on the first node if no pod starts', async () => {
    const workingConfigs = await readKubeletConfigs()
    fileWith({ kubelet: { config: { resolvConf: '/absent' } } })
    await expectRolledBack(workingConfigs, /cp-1.*\/absent\s+is\s+missing/s)
  })

  it('is rolled back if new pods resolve no names, also by the run after a killed one', async () => {
    const workingConfigs = await readKubeletConfigs()
    fileWith({
      machines: [controlPlane, { ...worker, kubelet: { config: { clusterDNS: ['127.0.0.9'] } } }],
    })

    const { pid, ended } = quorate(['up', path], { state: lab.state, cwd: lab.cwd, env })
    // Then the machine has nothing left to do, and only the verdict is missing.
    const isChanged = `grep -q 127.0.0.9 /var/lib/kubelet/config.yaml && [ ! -e ${pendingUnitsPath} ]`
    const changed = lab.ssh(
      path,
      'w-1',
      `timeout 600 sh -c 'until ${isChanged}; do sleep 0.5; done'`,
    )

    const earlyExit = await Promise.race([ended, changed.then(() => undefined)])
    expect(earlyExit, 'up exited before it was killed').toBeUndefined()

    process.kill(pid, 'SIGKILL')
    await ended
    await expectRolledBack(workingConfigs, /w-1.*new\s+pod\s+does\s+not\s+reach/s)
  })

  it('is forgotten with the corrected file', async () => {
    await ok('up', fileWith())
    await lab.settled(path)
    expect(await get('pods', '-n', 'quorate-system')).not.toContain('trial')
  })
})

describe('with unfinished edits in all files', () => {
  beforeAll(() => {
    writeAddons(deployment('draft'), deployment('till', 'localhost/absent'))
    fileWith({ kubelet: { config: { maxPods: 77 } } })
  })

  it.each(['certs renew', 'secrets rotate-key'])(
    '%s applies none of them, and says so',
    async (command) => {
      const { err } = await ok(...command.split(' '), path)
      expect(err).toMatch(/leaves out.*spec\.kubelet.*left as they are.*till.*quorate up/s)
      expect(await readKubeletConfig('w-1')).not.toContain('maxPods: 77')
      expect(await readApplicationState()).toEqual(before)
    },
  )

  it('machine add names and applies the settings of the cluster file, and deletes nothing', async () => {
    const { err } = await ok('machine', 'add', 'w-2', path)
    expect(err).toMatch(/also applies.*spec\.kubelet.*left as they are/s)
    expect(err).not.toMatch(/spec\.machines|is not tested/)
    expect(await readKubeletConfig('w-1')).toContain('maxPods: 77')
    expect(await readApplicationState()).toEqual(before)
  })

  const listDeployments = async () =>
    (await get('deployments', '-A', '-o', 'jsonpath={.items[*].metadata.name}')).split(' ').sort()

  let backup = ''

  it('up applies the rest', async () => {
    backup = join(
      lab.cwd,
      JSON.parse((await ok('backup', 'create', path, '--to', lab.cwd, '-o', 'json')).out).name,
    )
    writeAddons(deployment('draft'), deployment('till'))
    await ok('up', path)

    expect(await listDeployments()).toEqual(['coredns', 'draft', 'till'])
  })

  it('restore ends with the objects of the backup, and says that the files differ', async () => {
    const { err } = await ok('restore', backup, path, '--yes', name)
    expect(err).toMatch(/left as they are.*quorate up/s)
    expect(await listDeployments()).toEqual(['coredns', 'till', 'web'])
  })
})
