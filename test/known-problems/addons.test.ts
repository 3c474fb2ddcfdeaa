import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../src/config/defaults.js'
import { agnhostImage } from '../../src/render/probe.js'
import { clusters, machine } from '../e2e/clusters.js'
import { objects } from '../features/addons/support/addons.js'
import { findHelm } from '../in-use/helm.js'
import { deployment, toYamlDocuments, waitOptions } from './support.js'

const name = 't-known-addons'
const lab = clusters(name)
const options = { env: { PATH: `${dirname(await findHelm())}:${process.env.PATH}` } }
const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])]

const fileWith = (addons = {}, overrides = {}): string =>
  lab.file(name, { machines, addons: { timeoutSeconds: 60, ...addons }, ...overrides })

const file = fileWith()

const manifest = (...content: object[]) => ({
  manifests: [lab.write('objects', toYamlDocuments(...content))],
})

const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const up = (path: string, ...flags: string[]) => lab.ok(['up', path, ...flags], options)

beforeAll(() => up(file))

it('an older manifest replaces a newer one, as the plan shows', async () => {
  await up(fileWith(manifest(objects.configMap('shop', 'newer'))))
  fileWith(manifest(objects.configMap('shop', 'older')))
  expect((await lab.ok(['plan', file])).out).toMatch(/- +text: newer\s+\+ +text: older/)

  await up(file)
  expect(await kubectl('get', 'configmap', 'shop', '-o', 'jsonpath={.data.text}')).toBe('older')
})

it('the password that a chart has generated is deleted with the chart, unless helm is told to keep it', async () => {
  mkdirSync(join(lab.cwd, 'db/templates'), { recursive: true })
  lab.write('db/Chart', toYamlDocuments({ apiVersion: 'v2', name: 'db', version: '1.0.0' }))

  const secret = (name: string, annotations = {}) => ({
    ...objects.secret('{{ randAlphaNum 8 }}'),
    metadata: { name, annotations },
  })

  lab.write(
    'db/templates/logins',
    toYamlDocuments(secret('lost'), secret('kept', { 'helm.sh/resource-policy': 'keep' })),
  )
  const listSecrets = () =>
    kubectl('get', 'secret', 'lost', 'kept', '--ignore-not-found', '-o', 'name')
  await up(fileWith({ charts: [{ name: 'db', path: 'db' }] }))

  const copy = lab.write('copy', await kubectl('get', 'secret', 'lost', '-o', 'yaml'))
  await up(fileWith())
  expect(await listSecrets()).toBe('secret/kept\n')

  await kubectl('create', '-f', copy)
})

it('a Job that has deleted itself unseen runs again when its events have expired, unless it leaves the manifest', async () => {
  const containers = [{ name: 'seed', image: agnhostImage(defaults), args: ['--version'] }]
  const spec = {
    ttlSecondsAfterFinished: 0,
    template: { spec: { restartPolicy: 'Never', nodeSelector: { seed: 'now' }, containers } },
  }
  const job = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'seed' }, spec }

  const listCompletions = () =>
    kubectl(
      'get',
      'events',
      '--field-selector=involvedObject.name=seed,reason=Completed',
      '-o',
      'name',
    )

  expect((await lab.run(['up', fileWith({ ...manifest(job), timeoutSeconds: 2 })])).err).toContain(
    'Q4541',
  )

  await kubectl('label', 'node', 'cp-1', 'seed=now')
  await expect.poll(listCompletions, waitOptions).not.toBe('')
  await expect.poll(() => kubectl('get', 'jobs', '-o', 'name'), waitOptions).toBe('')

  await kubectl('delete', 'events', '--all')
  await up(fileWith(manifest(job)))
  expect(await listCompletions()).not.toBe('')

  await kubectl('delete', 'events', '--all')
  await up(fileWith())
  expect(await listCompletions()).toBe('')
})

it('a node that joins after a built-in add-on was switched off in the file is missing its image', async () => {
  const hasImage = async (node: string) =>
    (await lab.ssh(file, node, 'ctr -n k8s.io images ls -q')).includes('local-path-provisioner')

  await up(fileWith({ localStorage: true }))
  await lab.ok(['machine', 'add', 'w-1', '--file', fileWith()])
  const listDeployments = () => kubectl('get', 'deployments', '-A', '-o', 'name')
  expect([await listDeployments(), await hasImage('cp-1'), await hasImage('w-1')]).toEqual([
    expect.stringContaining('local-path'),
    true,
    false,
  ])

  await up(file)
  expect(await listDeployments()).not.toContain('local-path')

  await lab.ok(['machine', 'remove', 'w-1', '--file', file])
})

it('CoreDNS is deleted before its replacement is ready; in a change of its own, the replacement fails without harm', async () => {
  const brokenDeployment = deployment('dns', { nodeSelector: { absent: 'yes' } })
  const findCoreDns = () =>
    kubectl('-n', 'kube-system', 'get', 'deployment', 'coredns', '--ignore-not-found', '-o', 'name')

  const addons = { ...manifest(brokenDeployment), timeoutSeconds: 5 }
  expect((await lab.run(['up', fileWith(addons)])).err).toContain('Q4541')
  expect(await findCoreDns()).not.toBe('')
  expect(
    (await lab.run(['up', fileWith(addons, { dns: { enabled: false } }), '--accept-loss'])).err,
  ).toContain('Q4541')
  expect(await findCoreDns()).toBe('')
})
