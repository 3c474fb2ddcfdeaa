import { expect, it, vi } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { agnhostImage } from '../../src/render/probe.js'
import { clusters, machine } from '../e2e/clusters.js'

const name = 't-fence'
const { file, write, run, ok, ssh, kubectl, down } = clusters(name)
const workers = [1, 2].map((n) => machine(`w-${n}`, 30 + n, ['worker']))

const path = file(name, {
  machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']), ...workers],
})

const patience = { timeout: 120_000, interval: 1000 }
const labels = { app: 'db' }
const containers = [{ name: 'db', image: agnhostImage(defaultCluster()), args: ['netexec'] }]
const template = { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 1 } }

const set = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: { selector: { matchLabels: labels }, template },
}

const get = async (...args) => (await ok(['kubectl', '--file', path, '--', 'get', ...args])).out

const runningOn = () =>
  vi.waitFor(async () => {
    const { spec, status } = JSON.parse(await get('pod', 'db-0', '-o', 'json'))
    expect(status.phase).toBe('Running')
    return spec.nodeName
  }, patience)

const taintsOf = (node) => get('node', node, '-o', 'jsonpath={.spec.taints[*].key}')

it('moves the pod of a StatefulSet away from a dead worker, and takes the worker back', async () => {
  await ok(['up', path])
  await kubectl(path, 'create', '-f', write('db', JSON.stringify(set)))

  const first = await runningOn()
  const other = first === 'w-1' ? 'w-2' : 'w-1'
  expect((await run(['machine', 'fence', first, path])).err).toContain('Q4310')

  await kubectl(path, 'cordon', other)
  expect((await run(['machine', 'drain', first, path])).err).toContain(
    'StatefulSet default/db would lose its last ready replica',
  )

  await kubectl(path, 'uncordon', other)

  await ssh(path, first, 'systemctl stop kubelet')
  await vi.waitFor(
    async () =>
      expect((await run(['status', path])).out).toContain(`quorate machine fence ${first}`),
    patience,
  )

  const fenced = JSON.parse((await ok(['machine', 'fence', first, path, '-o', 'json'])).out)
  expect(fenced.pods).toContain('default/db-0')
  expect(await runningOn()).toBe(other)
  expect(await taintsOf(first)).toContain('out-of-service')

  await ok(['up', path])
  expect(await taintsOf(first)).toBe('')

  await down(name)
})
