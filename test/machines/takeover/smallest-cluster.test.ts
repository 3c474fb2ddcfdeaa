import { beforeAll, expect, it } from 'vitest'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { bundled } from '../../support/kubeadm/releases.js'
import { followHints, staleNode } from '../../support/lab/leftovers.js'

/**
 * The shortest takeover: one control plane and one worker from kubeadm, with an application.
 */
const { start, ok, run, kubectl, expectUndisturbed, sh } = ownersCluster(
  'pair',
  't-takeover',
  bundled,
)
const file = 'shop.yaml'

beforeAll(start)

it('names a copy of a manifest and a stale Node before any change, with hints that work', async () => {
  const manifest = '/etc/kubernetes/manifests/kube-scheduler.yaml'
  const apiServerPid = await sh('cp-1', `cp ${manifest} ${manifest}.bak; pgrep -x kube-apiserver`)
  await sh('cp-1', `echo '${JSON.stringify(staleNode)}' | kubectl create -f -`)
  await expect
    .poll(() => kubectl('get pods -A --field-selector spec.nodeName=w-old'), waitOptions)
    .toContain('kube-proxy')

  const adoption = await run(['adopt', 'root@cp-1', '--name', 'shop'])
  expect(adoption.err).toMatch(/Q4436.*yaml\.bak.*Q4456.*w-old \(has the address of w-1/s)

  const { err } = await run(['apply', file])
  expect(err).toMatch(/Q4456.*error Q4436/s)

  await followHints(err, (args) => ok(...args))
  const listRefusals = async () => JSON.parse(await ok('plan', file, '-o', 'json')).refusals
  await expect.poll(listRefusals, waitOptions).toEqual([])
  expect(await kubectl('get nodes')).not.toContain('w-old')
  expect(await sh('cp-1', 'pgrep -x kube-apiserver')).toBe(apiServerPid)
})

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
