import { expect, it } from 'vitest'
import {
  findPinnedKubeconfigs,
  findPreviousEndpointMachine,
  withCurrentClientEndpoint,
} from '../../../../src/operate/reconcile/machines/pinned-clients.js'
import { named, stacked } from '../../../render/support/clusters.js'

it('looks for clients only after the endpoint has left a control plane', () => {
  const cluster = stacked()
  const controlPlane = named(cluster, 'cp-1')
  const withEndpoint = (address: string) => ({
    ...cluster,
    endpoint: { ...cluster.endpoint, address },
  })

  expect(findPreviousEndpointMachine(withEndpoint(controlPlane.address), cluster)).toBe(
    controlPlane,
  )
  expect(withCurrentClientEndpoint(withEndpoint(controlPlane.address), cluster)).toEqual(
    withEndpoint(controlPlane.address),
  )
  expect(withCurrentClientEndpoint(withEndpoint('10.99.0.9'), cluster)).toBe(cluster)
  for (const previous of [undefined, cluster, withEndpoint('10.99.0.9')]) {
    expect(findPreviousEndpointMachine(previous, cluster)).toBeUndefined()
  }
  expect(
    findPreviousEndpointMachine(
      withEndpoint(controlPlane.address),
      withEndpoint(controlPlane.address),
    ),
  ).toBeUndefined()
})

it("lists the kubeconfigs that name it, without those of the machine's own components", () => {
  const output = [
    '/etc/kubernetes/kubelet.conf https://10.99.0.21:6443',
    '/etc/kubernetes/super-admin.conf https://10.99.0.21:6443',
    '/home/a b/.kube/config https://cp-1:6443/',
    '/root/.kube/config https://10.99.0.210:6443',
  ].join('\n')

  const userKubeconfigs = ['/etc/kubernetes/super-admin.conf', '/home/a b/.kube/config']
  expect(findPinnedKubeconfigs(output, ['10.99.0.21', 'cp-1'], true)).toEqual(userKubeconfigs)
  expect(findPinnedKubeconfigs(output, ['10.99.0.21', 'cp-1'], false)).toEqual([
    '/etc/kubernetes/kubelet.conf',
    ...userKubeconfigs,
  ])
})
