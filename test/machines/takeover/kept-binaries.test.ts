import { beforeAll, expect, it, vi } from 'vitest'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { started } from '../../support/lab/clusters.js'

/** Day-two operations on an adopted cluster after its takeover. Each test needs the one before. */
const { start, ok, run, killedAt, expectUndisturbed, ...cluster } = ownersCluster(
  'single',
  't-kept-programs',
)

const file = 'shop.yaml'

beforeAll(start)

const expectRefusal = async (...args: string[]): Promise<string> => {
  const { exit, out, err } = await run(args)
  expect(exit, out + err).toBe(1)
  return out + err
}

it('a change by hand after adopt is overwritten only on request, and is set aside', async () => {
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  await cluster.sh('cp-1', 'echo "# by hand" >> /etc/kubernetes/manifests/kube-scheduler.yaml')
  expect(await expectRefusal('apply', file)).toContain('Q8602')

  await ok('apply', file, '--overwrite')
  await cluster.sh(
    'cp-1',
    'grep -q "by hand" /var/lib/quorate/set-aside/*/etc/kubernetes/manifests/kube-scheduler.yaml',
  )

  await expectUndisturbed()
})

it('certificates are renewed, and leave is refused', async () => {
  await ok('certs', 'renew', file)
  expect(await expectRefusal('leave', file, '--yes', 'shop')).toContain('Q8606')
  await vi.waitFor(expectUndisturbed, waitOptions)
})

it('an upgrade replaces containerd and the kubelet, also if it is killed', async () => {
  // The application has no other node.
  expect(await expectRefusal('upgrade', file)).toContain('--accept-loss')

  await killedAt(['upgrade', file, '--accept-loss'], started('machines/configure/w-1'))
  await ok('upgrade', file, '--accept-loss')

  const binaries = await cluster.sh(
    'w-1',
    'for name in kubelet containerd; do readlink "/proc/$(pgrep -x $name)/exe"; done',
  )

  expect(binaries).toBe('/usr/local/bin/kubelet\n/usr/local/bin/containerd\n')
  expect(await cluster.sh('cp-1', 'pgrep -a kube-apiserver')).toContain(
    '--kubelet-certificate-authority',
  )

  await vi.waitFor(
    async () => expect(await cluster.kubectl('-n shop logs till')).toContain('the till is open'),
    waitOptions,
  )

  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({ changed: 0 })
})
