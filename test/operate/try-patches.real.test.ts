import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { localScratchRunner } from '../../src/machine/scratch-runner.js'
import { validatePatches } from '../../src/operate/reconcile/validation/kubeadm-patches.js'
import { apiServerBinary } from '../client/support/api-server.js'
import { stacked } from '../render/clusters.js'

const kubeadm = join(dirname(apiServerBinary() ?? '/none'), 'kubeadm')

it.skipIf(!apiServerBinary())('the real kubeadm names the patch that it cannot apply', async () => {
  const [good, bad] = ['/kube-apiserver0+json.json', '/kube-scheduler0+json.json']
  const localFiles = {
    [good]: JSON.stringify([{ op: 'add', path: '/metadata/labels/own', value: 'yes' }]),
    [bad]: JSON.stringify([{ op: 'remove', path: '/spec/nothing' }]),
  }

  const rejected = (...patches: string[]) =>
    localScratchRunner({ kubeadm })((place) =>
      validatePatches(
        { ...stacked(), localFiles, controlPlane: { patches } },
        (program, args, more) => place.run(program, args, { ...more, allowFailure: true }),
      ),
    )

  expect(await rejected(good)).toEqual([])
  expect(await rejected(good, bad)).toMatchObject([
    { problem: { data: { path: bad, complaint: expect.stringContaining('nothing') } } },
  ])
})
