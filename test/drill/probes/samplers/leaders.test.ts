import { expect, it } from 'vitest'
import type { KubernetesObject } from '../../../../src/client/kubernetes-object.js'
import { LeaderHistory } from '../../../../src/drill/probes/samplers/etcd-leader.js'
import { LeaseHistory } from '../../../../src/drill/probes/samplers/leases.js'
import { findBusiestServer } from '../../../../src/drill/probes/samplers/roles.js'

const buildLease = (version: number, holder: string, seconds = 4): KubernetesObject =>
  ({
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name: 'kube-scheduler', resourceVersion: String(version) },
    spec: { holderIdentity: holder, leaseDurationSeconds: seconds },
  }) as unknown as KubernetesObject

it('ends the term of a lease when it expires, not when the next holder takes it', () => {
  const history = new LeaseHistory()
  history.see(buildLease(1, 'cp-1_a'), 1000)
  history.see(buildLease(2, 'cp-1_a'), 2000)

  // The same version again, from a slower watch.
  history.see(buildLease(2, 'cp-1_a'), 5500)
  expect(history.holder(5900)).toBe('cp-1')
  expect(history.holder(6100)).toBeUndefined()

  history.see(buildLease(3, 'cp-2_b'), 7000)
  expect(history.intervals(7500)).toEqual([
    { fromMs: 1000, toMs: 6000, label: 'cp-1' },
    { fromMs: 7000, toMs: 7500, label: 'cp-2' },
  ])
})

it('detects that a lease was released', () => {
  const history = new LeaseHistory()
  history.see(buildLease(1, 'cp-1_a'), 1000)
  history.see(buildLease(2, ''), 2000)
  expect(history.holder(2100)).toBeUndefined()

  // Another process on the same machine is another holder.
  history.see(buildLease(3, 'cp-1_b'), 2500)
  expect(history.intervals(3000)).toEqual([
    { fromMs: 1000, toMs: 2000, label: 'cp-1' },
    { fromMs: 2500, toMs: 3000, label: 'cp-1' },
  ])
})

it('uses the highest term to find the etcd leader', () => {
  const history = new LeaderHistory()

  const observe = (
    machine: string,
    atMs: number,
    memberId: string,
    leaderId: string,
    term: number,
  ): void => history.see({ machine, atMs, responded: true, memberId, leaderId, term })

  observe('cp-1', 0, 'a', 'a', 5)
  observe('cp-2', 10, 'b', 'a', 5)
  observe('cp-1', 200, 'a', 'a', 5)

  // cp-1 is cut off and still reports the old leader. The others have no leader, then a new one.
  observe('cp-2', 400, 'b', '0', 6)
  observe('cp-1', 420, 'a', 'a', 5)
  observe('cp-2', 600, 'b', 'c', 6)
  history.see({ machine: 'cp-1', atMs: 620, responded: false })
  observe('cp-3', 640, 'c', 'c', 6)

  expect(history.held).toEqual([
    { fromMs: 0, toMs: 200, label: 'cp-1', term: 5 },
    { fromMs: 600, toMs: 640, label: 'cp-3', term: 6 },
  ])
  expect(history.leader(700)).toBe('cp-3')
  expect(history.leader(9000)).toBeUndefined()
  expect([history.term, history.elections]).toEqual([6, 1])
})

it('finds the API server with most connections, including its unchecked entry', () => {
  const stat = `# pxname,svname,scur,type,
api,FRONTEND,9,0,
apiservers,cp-1,2,2,
apiservers,cp-2,1,2,
apiservers,cp-3,2,2,
apiservers,cp-2-unchecked,3,2,
apiservers,BACKEND,8,1,
`

  expect(findBusiestServer([stat])).toBe('cp-2')
  // With proxies on several nodes, all of them count.
  expect(findBusiestServer([stat, stat.replace('cp-3,2', 'cp-3,7')])).toBe('cp-3')
  expect(findBusiestServer(['# pxname,svname,scur,type,\napiservers,cp-1,0,2,\n'])).toBeUndefined()
  expect(findBusiestServer([''])).toBeUndefined()
})
