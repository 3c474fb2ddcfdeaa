import { expect, it, vi } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-fence'
const { file, write, run, ok, ssh, kubectl, down } = clusters(name)
const workers = [1, 2].map((n) => machine(`w-${n}`, 30 + n, ['worker']))

const path = file(name, {
  machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']), ...workers],
})

const waitOptions = { timeout: 120_000, interval: 1000 }
const labels = { app: 'db' }
const containers = [{ name: 'db', image: agnhostImage(defaultCluster()), args: ['netexec'] }]
const template = { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 1 } }

const statefulSet = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: { selector: { matchLabels: labels }, template },
}

const get = async (...args) => (await ok(['kubectl', '--file', path, '--', 'get', ...args])).out

const waitForPodNode = () =>
  vi.waitFor(async () => {
    const { spec, status } = JSON.parse(await get('pod', 'db-0', '-o', 'json'))
    expect(status.phase).toBe('Running')
    return spec.nodeName
  }, waitOptions)

const readTaints = (node) => get('node', node, '-o', 'jsonpath={.spec.taints[*].key}')

it('moves the pod of a StatefulSet away from a dead worker, and returns the worker to service', async () => {
  await ok(['up', path])
  await kubectl(path, 'create', '-f', write('db', JSON.stringify(statefulSet)))

  const firstNode = await waitForPodNode()
  const otherNode = firstNode === 'w-1' ? 'w-2' : 'w-1'
  expect((await run(['machine', 'fence', firstNode, path])).err).toContain('Q4310')

  await kubectl(path, 'cordon', otherNode)
  expect((await run(['machine', 'drain', firstNode, path])).err).toContain(
    'StatefulSet default/db would lose its last ready replica',
  )

  await kubectl(path, 'uncordon', otherNode)

  await ssh(path, firstNode, 'systemctl stop kubelet')
  await vi.waitFor(
    async () =>
      expect((await run(['status', path])).out).toContain(`quorate machine fence ${firstNode}`),
    waitOptions,
  )

  const result = JSON.parse((await ok(['machine', 'fence', firstNode, path, '-o', 'json'])).out)
  expect(result.pods).toContain('default/db-0')
  expect(await waitForPodNode()).toBe(otherNode)
  expect(await readTaints(firstNode)).toContain('out-of-service')

  await ok(['up', path])
  expect(await readTaints(firstNode)).toBe('')

  await down(name)
})
