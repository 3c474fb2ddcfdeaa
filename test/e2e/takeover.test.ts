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

it('takes over a kubeadm cluster without a restart of its application', async () => {
  const readApiServerPid = (): Promise<string> => sh('cp-1', 'pgrep -x kube-apiserver')
  const originalPid = await readApiServerPid()
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  expect(await readApiServerPid()).toBe(originalPid)

  const { clients } = JSON.parse(await ok('apply', file, '-o', 'json'))
  // The API is unavailable while its only server restarts. The worker's proxy exists only at the
  // end, and no client needs it earlier.
  const { requests, failed } = clients.find(({ name }) => name === 'new connection')
  expect(failed).toBeLessThan(requests / 2)
  expect(await readApiServerPid()).not.toBe(originalPid)
  await expectUndisturbed()

  await ok('check', file)
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({
    alreadyUp: true,
    changes: [],
  })
})
