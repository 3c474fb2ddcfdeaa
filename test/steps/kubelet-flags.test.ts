import { expect, it } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { formatBundleStamp, uploadStamp } from '../../src/steps/binaries.js'
import { stampPath } from '../../src/steps/stamp.js'
import { stepWork } from '../../src/steps/work.js'
import { demo } from '../support/demo.js'
import { fakeFleet } from '../support/fake-machine.js'

const upload = stepWork['machines/upload']
const stamp = (digest) => sha256(formatBundleStamp(digest, 'worker'))

/** A worker with the bundle `old`, whose uploaded kubelet does not know `flag`. */
const worker = (flag, bundleDigest, uploadedFiles = {}) => {
  const machines = [{ name: 'm', address: '10.99.0.31', roles: ['worker'] }]
  return {
    cluster: { ...demo, machines },
    fleet: fakeFleet(machines, (script) =>
      script.includes('unknown_flag') ? { stdout: flag } : {},
    ),
    facts: async () => ({
      machine: 'm',
      files: { [stampPath('bundle')]: stamp('old'), ...uploadedFiles },
      units: {},
      versions: {},
    }),
    invalidateCache: () => {},
    upload: async () => {},
    bundleDigest,
    bundleVersions: {},
  }
}

const problem = { code: 'Q4409', machine: 'm', data: { flag: '--gone' } }
const uploadedFiles = { [uploadStamp]: stamp('new') }

it('stops an upgrade after the upload, and again at the next run', async () => {
  await expect(upload.run(worker('--gone\n', 'new'), 'm')).rejects.toMatchObject({ problem })
  expect(await upload.observe(worker('--gone\n', 'new', uploadedFiles), 'm')).toMatchObject({
    state: 'blocked',
    problem,
  })
})

it('continues without the flag, or with the installed version', async () => {
  expect(await upload.observe(worker('', 'new', uploadedFiles), 'm')).toEqual({ state: 'done' })
  expect(await upload.observe(worker('--gone\n', 'old', uploadedFiles), 'm')).toEqual({
    state: 'done',
  })
})
