import { expect, it } from 'vitest'
import {
  findPinnedKubeconfigs,
  findPreviousEndpointMachine,
  withCurrentClientEndpoint,
} from '../../src/operate/reconcile/machines/pinned-clients.js'
import { named, stacked } from '../render/clusters.js'

it('looks for clients only after the endpoint has left a control plane', () => {
  const now = stacked()
  const first = named(now, 'cp-1')
  const at = (address: string) => ({ ...now, endpoint: { ...now.endpoint, address } })
  expect(findPreviousEndpointMachine(at(first.address), now)).toBe(first)
  expect(withCurrentClientEndpoint(at(first.address), now)).toEqual(at(first.address))
  expect(withCurrentClientEndpoint(at('10.99.0.9'), now)).toBe(now)
  for (const before of [undefined, now, at('10.99.0.9')]) {
    expect(findPreviousEndpointMachine(before, now)).toBeUndefined()
  }
  expect(findPreviousEndpointMachine(at(first.address), at(first.address))).toBeUndefined()
})

it("lists the kubeconfigs that name it, without those of the machine's own programs", () => {
  const output = [
    '/etc/kubernetes/kubelet.conf https://10.99.0.21:6443',
    '/etc/kubernetes/super-admin.conf https://10.99.0.21:6443',
    '/home/a b/.kube/config https://cp-1:6443/',
    '/root/.kube/config https://10.99.0.210:6443',
  ].join('\n')

  const users = ['/etc/kubernetes/super-admin.conf', '/home/a b/.kube/config']
  expect(findPinnedKubeconfigs(output, ['10.99.0.21', 'cp-1'], true)).toEqual(users)
  expect(findPinnedKubeconfigs(output, ['10.99.0.21', 'cp-1'], false)).toEqual([
    '/etc/kubernetes/kubelet.conf',
    ...users,
  ])
})
