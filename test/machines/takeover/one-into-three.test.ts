import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { parseDocument } from 'yaml'
import { readRunningEtcdVersions, testDayTwo, upgradeTo } from '../../support/kubeadm/day-two.js'
import { watchHolders } from '../../support/kubeadm/holders.js'
import { virtualIp } from '../../support/kubeadm/hosts.js'
import { ownersCluster, waitOptions } from '../../support/kubeadm/owner.js'
import { withDefaultEtcd } from '../../support/kubeadm/releases.js'
import { inOrder } from '../../support/lab/in-order.js'

/**
 * One control plane from `kubeadm init` with its defaults: etcd 3.7, and no
 * --control-plane-endpoint. kubeadm itself cannot add others to it.
 */
const cluster = ownersCluster('single', 't-one-into-three', withDefaultEtcd)
const { start, run, ok, expectUndisturbed } = cluster
const file = join(cluster.cwd, 'shop.yaml')
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']

inOrder()
beforeAll(start)

it('turns one control plane without an endpoint into three', async () => {
  await ok('adopt', 'root@cp-1', '--name', 'shop')
  const document = parseDocument(readFileSync(file, 'utf8'))
  document.setIn(['spec', 'endpoint', 'address'], virtualIp)
  document.setIn(['spec', 'balancer'], 'haproxy-keepalived')

  const firstIndex = document.toJS().spec.machines.findIndex(({ name }) => name === 'cp-1')
  document.addIn(['spec', 'machines', firstIndex, 'roles'], 'balancer')
  for (const { name, address } of cluster.hosts.filter(({ kind }) => kind === 'spare')) {
    document.addIn(['spec', 'machines'], {
      name,
      address,
      roles: ['control-plane', 'etcd', 'balancer'],
    })
  }

  writeFileSync(file, String(document))

  const stopWatching = watchHolders(cluster, controlPlanes)
  const { exit, out, err } = await run(['apply', file])
  expect(exit, out + err).toBe(0)
  // The user's kubeconfig still names cp-1.
  expect(out + err).toContain('/root/.kube/config')

  const holders = stopWatching()
  expect(holders.at(-1)).toMatch(/^cp-\d$/)
  expect(holders.filter((names) => names.includes('+'))).toEqual([])
  await expectUndisturbed()
  for (const name of controlPlanes) {
    expect(await cluster.sh(name, '/proc/$(pgrep -x etcd)/exe --version')).toContain(
      'Version: 3.7.',
    )
  }
  expect(JSON.parse(await ok('apply', file, '-o', 'json'))).toMatchObject({ changed: 0 })
})

it('no longer needs the first one', async () => {
  const kubectl = (...args: string[]): Promise<string> =>
    ok('kubectl', '--file', file, '--', '--namespace', 'shop', '--request-timeout', '10s', ...args)

  await cluster.lab.powerOff('cp-1')
  // A new pod needs etcd, the controller manager, the scheduler and the worker's kubelet. Its
  // Service needs kube-proxy and CoreDNS.
  await vi.waitFor(() => kubectl('scale', 'deployment/web', '--replicas', '3'), waitOptions)
  await vi.waitFor(
    async () =>
      expect(await kubectl('get', 'deployment/web', '-o', 'jsonpath={.status.readyReplicas}')).toBe(
        '3',
      ),
    waitOptions,
  )

  await vi.waitFor(
    () =>
      kubectl('expose', 'deployment/web', '--name', 'new', '--port', '80', '--target-port', '8080'),
    waitOptions,
  )

  await vi.waitFor(
    async () =>
      expect(
        await kubectl('exec', 'till', '--', 'curl', '-sS', '-m', '5', 'http://new/hostname'),
      ).toMatch(/^web-/),
    waitOptions,
  )

  expect(await cluster.sh('w-1', 'cat /etc/kubernetes/kubelet.conf')).toContain(
    `server: https://${virtualIp}:`,
  )

  await kubectl('scale', 'deployment/web', '--replicas', '2')
  await cluster.withRestarts(vi.waitFor(() => ok('check', file), waitOptions))
})

testDayTwo(cluster, ['renew'])

it('gets the containerd and the kubelet of quorate, and keeps etcd 3.7', async () => {
  await upgradeTo(cluster, withDefaultEtcd)
  expect(await readRunningEtcdVersions(cluster)).toEqual(['3.7'])
})
