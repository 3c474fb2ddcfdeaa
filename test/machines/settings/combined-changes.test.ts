import { beforeAll, expect, it } from 'vitest'
import { pauseImage } from '../../../src/render/containerd.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

inOrder()

const name = 't-combined'
const lab = clusters(name)

const controlPlane = machine('cp-1', 21, ['control-plane', 'etcd', 'balancer'])
const [firstWorker, secondWorker] = [machine('w-1', 31, ['worker']), machine('w-2', 32, ['worker'])]

const fileWith = (overrides = {}): string =>
  lab.file(name, { machines: [controlPlane, firstWorker, secondWorker], ...overrides })

const file = fileWith({ machines: [controlPlane, firstWorker], addons: { localStorage: true } })
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const listDeployments = () => kubectl('get', 'deployments', '-A', '-o', 'name')

beforeAll(() => lab.ok(['up', file]))

it('a node that joins gets the image of an add-on that only the file has disabled', async () => {
  fileWith({ machines: [controlPlane, firstWorker] })
  const { err } = await lab.ok(['machine', 'add', 'w-2', '--file', file])

  expect(await lab.ssh(file, 'w-2', 'ctr -n k8s.io images ls -q')).toContain('local-path')
  expect(await listDeployments()).toContain('local-path')
  expect(err).toMatch(/leaves\s+out.*localStorage.*quorate\s+up/s)
  expect(err).not.toMatch(/also\s+applies/)

  await lab.ok(['up', file])
  expect(await listDeployments()).not.toContain('local-path')
})

it('a node has its route to a new worker before its turn in a rollout', async () => {
  const machines = [controlPlane, firstWorker, secondWorker, machine('w-3', 33, ['worker'])]

  // No pod starts with this setting, so the rollout stops at the control plane.
  const kubelet = { config: { resolvConf: '/absent' } }
  const { exit, err } = await lab.run(['up', fileWith({ machines, kubelet })])

  expect([exit, err]).toEqual([1, expect.stringContaining('Q4334')])
  expect(await lab.ssh(file, 'w-2', 'cat /var/lib/kubelet/config.yaml')).not.toContain('/absent')
  expect(await lab.ssh(file, 'w-2', 'ip route show proto 114')).toContain('via 10.99.0.33')

  await lab.ok(['up', fileWith()])
  await lab.settled(file)
})

const withReplacement = (podSpec: object, timeoutSeconds: number): string => {
  const labels = { app: 'dns' }
  const deployment = {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'own-dns' },
    spec: {
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: { containers: [{ name: 'dns', image: pauseImage }], ...podSpec },
      },
    },
  }

  const manifests = [lab.write('dns', JSON.stringify(deployment))]
  return fileWith({ dns: { enabled: false }, addons: { manifests, timeoutSeconds } })
}

it('CoreDNS stays while its replacement is not ready', async () => {
  withReplacement({ nodeSelector: { absent: 'yes' } }, 5)
  expect((await lab.run(['up', file])).err).toContain('Q4512')

  const { exit, err } = await lab.run(['up', file, '--accept-loss'])

  expect([exit, err]).toEqual([1, expect.stringContaining('Q4541')])
  expect(await listDeployments()).toContain('coredns')
})

it('it is deleted once the replacement is', async () => {
  await lab.ok(['up', withReplacement({}, 120), '--accept-loss'])

  expect(await listDeployments()).toBe('deployment.apps/own-dns\n')
  await lab.settled(file)
})
