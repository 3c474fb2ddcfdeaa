import { expect, it } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { listInstalledBinaryPaths, readPins, selectPins } from '../../src/bundle/pins.js'
import { formatBundleStamp, mixedBundleStamp } from '../../src/steps/binaries.js'
import { balancerBinaryPaths } from '../../src/steps/packaged-binaries.js'
import { stampPath } from '../../src/steps/stamp.js'
import { stepWork } from '../../src/steps/work.js'
import { demo } from '../support/demo.js'
import { fakeFleet } from '../support/fake-machine.js'

const upload = stepWork['machines/upload']
const install = stepWork['machines/install']
const versions = { kubelet: 'v1', containerd: 'v2', runc: 'v3', etcd: 'v4' }
const { images } = selectPins(await readPins(demo.kubernetesVersion), {})

/** A machine with the current bundle, without the binaries and images of these names. */
const machine = (roles, removed, ctrExit = 0) => {
  const machines = [{ name: 'm', address: '10.99.0.21', roles }]
  const stdout = images
    .flatMap(({ program, reference }) => (removed.includes(program) ? [] : [reference]))
    .join('\n')
  const fleet = fakeFleet(machines, (script) =>
    script.startsWith('ctr ') ? { stdout, exit: ctrExit } : {},
  )
  const binaries = [...balancerBinaryPaths, ...listInstalledBinaryPaths()].filter(
    (path) => !removed.includes(path.split('/').at(-1)),
  )

  const files = {
    ...Object.fromEntries(binaries.map((path) => [path, 'present'])),
    [stampPath('bundle')]: sha256(formatBundleStamp('now', 'control-plane')),
  }
  const running = roles.join() === 'etcd' ? ['etcd'] : ['kubelet', 'containerd']
  const units = Object.fromEntries(running.map((name) => [`${name}.service`, 'active']))

  return {
    cluster: { ...demo, loadBalancer: undefined, machines },
    fleet,
    inService: async () => false,
    facts: async () => ({ machine: 'm', files, units, versions }),
    invalidateCache: () => {},
    bundleDigest: 'now',
    bundleVersions: versions,
  }
}

it.each([
  [['control-plane'], [], undefined],
  [['control-plane'], ['kube-scheduler'], /^missing: \S+kube-scheduler:\S+$/],
  [['worker'], ['kube-scheduler'], undefined],
  [['worker'], ['runc', 'pause'], /^missing: runc, \S+pause:\S+$/],
  [['etcd'], ['runc', 'pause'], undefined],
  [['etcd'], ['etcd'], /^missing: etcd$/],
  [['balancer'], ['etcd', 'runc'], undefined],
])('uploads what a machine with %s needs of %s', async (roles, removed, reason) => {
  const status = await upload.observe(machine(roles, removed), 'm')

  expect(status).toEqual(
    reason ? { state: 'todo', reason: expect.stringMatching(reason) } : { state: 'done' },
  )
})

it('concludes nothing from a containerd that does not respond', async () => {
  expect(await upload.observe(machine(['worker'], ['pause'], 1), 'm')).toEqual({ state: 'done' })
})

it.each([
  [['worker'], 'runc', []],
  [['worker'], 'containerd', ['kubelet']],
  [['control-plane', 'etcd'], 'kubelet', ['etcd', 'api-server', 'kubelet']],
  [['etcd'], 'etcd', ['etcd']],
])('plans the restart on a machine with %s that gets %s back', async (roles, name, interrupts) => {
  expect(await install.observe(machine(roles, [name]), 'm')).toEqual({
    state: 'todo',
    reason: `missing: ${name}`,
    interrupts,
  })
})

it('uploads only the removed binaries', async () => {
  const ctx = machine(['worker'], ['runc'])
  let contentsAtUpload = []

  const read = async () => {
    contentsAtUpload = await Promise.all(
      [stampPath('bundle'), '/usr/local/share/quorate/versions'].map((path) =>
        ctx.fleet.machine('m').read(path),
      ),
    )
  }

  await upload.run({ ...ctx, upload: read }, 'm')

  expect(contentsAtUpload).toEqual([mixedBundleStamp, 'kubelet v1\ncontainerd v2\netcd v4\n'])
})
