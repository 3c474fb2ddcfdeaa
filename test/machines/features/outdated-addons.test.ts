import { copyFileSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { objects } from '../../features/addons/support/addons.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { toYamlDocuments, waitOptions } from '../../support/lab/known-problems.js'

const name = 't-outdated-addons'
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

it('a copy of the files in another directory undoes a newer change only with --overwrite', async () => {
  const manifests = [lab.write('older', toYamlDocuments(objects.configMap('shop', 'older')))]
  await up(fileWith({ manifests }))

  const copy = join(dirname(file), 'copy', 'cluster.yaml')
  mkdirSync(dirname(copy))
  copyFileSync(file, copy)
  await up(fileWith(manifest(objects.configMap('shop', 'newer'), objects.secret('new'))))

  const readText = () => kubectl('get', 'configmap', 'shop', '-o', 'jsonpath={.data.text}')
  for (const command of ['plan', 'up']) {
    const { out, err } = await lab.run([command, copy])
    expect(out + err).toMatch(/Q4549.*ConfigMap shop, Secret login/s)
  }
  expect(await readText()).toBe('newer')

  await lab.ok(['up', copy, '--overwrite'])
  expect(await readText()).toBe('older')
  await lab.ok(['up', fileWith(), '--overwrite'])
})

it('a Job that has deleted itself unseen does not run again when its events have expired', async () => {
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
  const { out, err } = await up(fileWith(manifest(job)))
  expect(out + err).toContain('Q4550')
  expect(await listCompletions()).toBe('')
})
