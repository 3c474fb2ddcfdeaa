import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { localScratchRunner } from '../../../../src/machine/scratch-runner.js'
import { validatePatches } from '../../../../src/operate/reconcile/validation/kubeadm-patches.js'
import { apiServerBinary } from '../../../client/support/api-server.js'
import { stacked } from '../../../render/support/clusters.js'

const kubeadm = join(dirname(apiServerBinary() ?? '/none'), 'kubeadm')

it.skipIf(!apiServerBinary())('the real kubeadm names the patch that it cannot apply', async () => {
  const [validPatch, invalidPatch] = ['/kube-apiserver0+json.json', '/kube-scheduler0+json.json']
  const localFiles = {
    [validPatch]: JSON.stringify([{ op: 'add', path: '/metadata/labels/own', value: 'yes' }]),
    [invalidPatch]: JSON.stringify([{ op: 'remove', path: '/spec/nothing' }]),
  }

  const listRejections = (...patches: string[]) =>
    localScratchRunner({ kubeadm })((runner) =>
      validatePatches(
        { ...stacked(), localFiles, controlPlane: { patches } },
        (binary, args, options) => runner.run(binary, args, { ...options, allowFailure: true }),
      ),
    )

  expect(await listRejections(validPatch)).toEqual([])
  expect(await listRejections(validPatch, invalidPatch)).toMatchObject([
    { problem: { data: { path: invalidPatch, complaint: expect.stringContaining('nothing') } } },
  ])
})
