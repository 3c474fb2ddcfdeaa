import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { objects } from '../../features/addons/support/addons.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { toYamlDocuments, waitOptions } from '../../support/lab/known-problems.js'

const name = 't-known-addons'
const lab = clusters(name)
const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])]

const fileWith = (addons = {}): string =>
  lab.file(name, { machines, addons: { timeoutSeconds: 60, ...addons } })

const file = fileWith()

const manifest = (...content: object[]) => ({
  manifests: [lab.write('objects', toYamlDocuments(...content))],
})

const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const up = (path: string) => lab.ok(['up', path])

beforeAll(() => up(file))

it('an older manifest replaces a newer one, as the plan shows', async () => {
  await up(fileWith(manifest(objects.configMap('shop', 'newer'))))
  fileWith(manifest(objects.configMap('shop', 'older')))
  expect((await lab.ok(['plan', file])).out).toMatch(/- +text: newer\s+\+ +text: older/)

  await up(file)
  expect(await kubectl('get', 'configmap', 'shop', '-o', 'jsonpath={.data.text}')).toBe('older')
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
