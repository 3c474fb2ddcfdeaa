import { beforeAll, expect, it } from 'vitest'
import { ownersCluster } from '../foreign/owner.js'
import { bundled } from '../foreign/releases.js'

/**
 * The shortest takeover: one control plane and one worker from kubeadm, with an application.
 * test/changes/ has the longer ones.
 */
const { start, ok, expectUndisturbed, sh } = ownersCluster('pair', 't-takeover', bundled)
const file = 'shop.yaml'

beforeAll(start)

it('takes over a cluster of kubeadm without a restart of its application', async () => {
  const apiServer = (): Promise<string> => sh('cp-1', 'pgrep -x kube-apiserver')
  const owners = await apiServer()
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  expect(await apiServer()).toBe(owners)

  const { clients } = JSON.parse(await ok('apply', file, '-o', 'json'))
  // The API is away while its only server restarts. The proxy of the worker exists only at the end,
  // and no client misses it before.
  const { requests, failed } = clients.find(({ name }) => name === 'new connection')
  expect(failed).toBeLessThan(requests / 2)
  expect(await apiServer()).not.toBe(owners)
  await expectUndisturbed()

  await ok('check', file)
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({
    alreadyUp: true,
    changes: [],
  })
})
